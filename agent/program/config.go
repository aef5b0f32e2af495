package program

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/goccy/go-yaml/ast"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"idlegrid/jobs"
	"idlegrid/jobs/smallfile"
	"idlegrid/jobs/yamlfile"
)

const (
	configFlag    = "config"
	configFile    = "flags.yaml"
	maxConfigSize = 64 << 10
)

// ConfigFlag adds --config to a command that has StateFlag. The file sets the flags that the command line omits.
func ConfigFlag(cmd *cobra.Command) {
	cmd.Flags().String(configFlag, "", "YAML `FILE` with values for these flags (default: "+configFile+" in the state folder)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return loadConfig(cmd.Flags(), cmd.Flag("state").Value.String())
	}
}

func loadConfig(flags *pflag.FlagSet, state string) error {
	named := flags.Lookup(configFlag).Value.String()
	path := cmp.Or(named, filepath.Join(state, configFile))
	if _, err := os.Lstat(path); err != nil && named == "" {
		return nil // The default file is optional, and the daemon itself reports an unusable state folder.
	}
	text, err := readConfig(path)
	if errors.Is(err, fs.ErrPermission) {
		err = jobs.WithHint(err, "make the file readable for the service's user")
	}
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "config file %s: %w", path, err)
	}
	return applyConfig(flags, path, text)
}

func readConfig(path string) ([]byte, error) {
	text, err := smallfile.Head(path, maxConfigSize+1)
	if len(text) > maxConfigSize {
		return nil, errors.New("larger than 64 KiB")
	}
	return text, err
}

func applyConfig(flags *pflag.FlagSet, path string, text []byte) error {
	r := &yamlfile.Reader{File: path}
	var known []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			known = append(known, f.Name)
		}
	})
	var fields map[string]yamlfile.Field
	if body, problem := yamlfile.Parse(text, "a config file"); problem != nil {
		r.Add(problem)
	} else if body != nil {
		fields, _ = r.Fields(yamlfile.Field{Node: body}, known)
	}
	for name, field := range fields {
		switch {
		case name == "state" || name == configFlag:
			r.Wrong(field, "cannot be set in a config file", "pass --"+name+" on the command line")
		case !flags.Changed(name):
			setFlag(r, flags, name, field)
		}
	}
	if len(r.Problems) > 0 {
		return r.Problems.Sorted()
	}
	return nil
}

func setFlag(r *yamlfile.Reader, flags *pflag.FlagSet, name string, field yamlfile.Field) {
	value, items := flags.Lookup(name).Value, []yamlfile.Field{field}
	if _, repeatable := value.(pflag.SliceValue); repeatable && field.Node.Type() == ast.SequenceType {
		items, _ = r.List(field)
	}
	for _, item := range items {
		text, ok := r.Text(item)
		if ok && value.Type() == "bool" {
			var on bool
			on, ok = r.Flag(item)
			text = strconv.FormatBool(on)
		}
		if !ok {
			continue
		}
		if err := flags.Set(name, text); err != nil {
			r.Wrong(item, yamlfile.OneLine(err.Error()), jobs.HintOf(err))
		}
	}
}
