package program

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// packageVersion is set by the linker in "make build" and "make packages".
var packageVersion string

// VersionFlag adds --version to a program's root command.
func VersionFlag(root *cobra.Command) {
	root.Version = VersionOf(root.Name()).Version
	root.Flags().Bool("version", false, "print the version") // cobra's own flag would also take -v.
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
}

// Version is what a program was made of.
type Version struct {
	Program  string `json:"program"`
	Version  string `json:"version"`  // of the package, else of the module, else "unknown"
	Revision string `json:"revision"` // commit, if the build knows it
	Modified bool   `json:"modified"` // whether there was more than that commit has
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Protocol int    `json:"protocol"` // version of what peers speak
	Runtime  string `json:"runtime"`  // what runs units
}

// VersionOf returns the version of this program, as the build stamped it.
func VersionOf(name string) Version {
	v := Version{
		Program: name, Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Protocol: peer.Version, Runtime: executor.Runtime(),
	}
	if build, ok := debug.ReadBuildInfo(); ok {
		v.read(build)
	}
	v.Version = cmp.Or(packageVersion, v.Version)
	return v
}

func (v *Version) read(build *debug.BuildInfo) {
	if build.Main.Version != "" {
		v.Version = build.Main.Version
	}
	for _, s := range build.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Revision = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
}

// Rows returns the version as a table of names and values.
func (v Version) Rows() [][]string {
	revision := v.Revision
	switch {
	case revision == "":
		revision = "unknown"
	case v.Modified:
		revision += ", modified"
	}
	return [][]string{
		{v.Program, v.Version},
		{"revision", revision},
		{"go", v.Go},
		{"platform", v.Platform},
		{"protocol", fmt.Sprint(v.Protocol)},
		{"runtime", v.Runtime},
	}
}

// newVersion is the version verb of a daemon.
func newVersion(name string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Show the version and build details",
		Example: "  " + name + " version -o json",
		Args:    cobra.NoArgs,
	}
	format := cmd.Flags().StringP("output", "o", "table", "table or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		v := VersionOf(name)
		switch *format {
		case "table":
			return WriteTable(cmd.OutOrStdout(), v.Rows(), 0, Clean)
		case "json":
			return Show(cmd.OutOrStdout(), FormatJSON, v, nil)
		}
		return jobs.Errorf(jobs.Invalid, "-o %.40s: expected table or json", *format)
	}
	return cmd
}
