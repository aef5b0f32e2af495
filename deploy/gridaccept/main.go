// Command gridaccept is the acceptance test for a pilot PC or a hosted runner. It installs the agent's package with the
// system's installer, runs jobs through the service, removes the package and writes one report.
//
// It uses only the commands that the manual gives to operators. steps.go lists the steps, and system.go the commands of each
// operating system. On Windows, the program also runs itself as a job, to probe the sandbox: see probes.go.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
)

// options are the command's arguments.
type options struct {
	packages  string // folder with the packages to test
	previous  string // folder with an older agent package; optional
	report    string
	withR     bool
	withSleep bool
}

func main() {
	if len(os.Args) > 2 && os.Args[1] == probeVerb {
		os.Exit(probeMain(os.Args[2], os.Args[3:]))
	}
	var o options
	cmd := &cobra.Command{
		Use:   "gridaccept",
		Short: "Test the packages on this PC, and write a report",
		Long: "Install the agent, run gridagent doctor, run jobs through the service, and remove the agent again. The grid is a\n" +
			"temporary one on loopback. Run it as an administrator, on a PC that has no agent. Python jobs need micromamba 2 on\n" +
			"PATH and access to conda-forge. On Windows it tries and undoes gridagent prepare-sandbox, which changes system\n" +
			"access lists and registers a boot task. Exit codes: 0 passed, 1 a step failed or did not run, 2 wrong usage.",
		Example: "  gridaccept --packages bin/packages\n  gridaccept --packages new --previous old",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return accept(cmd, o) },
	}
	cmd.Flags().StringVar(&o.packages, "packages", ".", "folder with the packages of gridagent, gridcoordinator and gridctl")
	cmd.Flags().StringVar(&o.previous, "previous", "", "folder with an older package of gridagent, to test the upgrade from")
	cmd.Flags().StringVar(&o.report, "report", "acceptance.txt", "file to write the report to")
	cmd.Flags().BoolVar(&o.withR, "with-r", false, "also run an R job, which downloads several hundred MB; its failure is a warning")
	cmd.Flags().BoolVar(&o.withSleep, "with-sleep", false, "also put this PC to sleep for 90 seconds, and check that a timer wakes it")
	os.Exit(program.Main(cmd))
}

func accept(cmd *cobra.Command, o options) (err error) {
	t, err := newTrial(cmd.Context(), runtime.GOOS, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	phases := t.phases()
	r := newReport(fmt.Sprintf("%s on %s/%s", filepath.Base(t.agentPackage), runtime.GOOS, runtime.GOARCH), slices.Concat(phases...))
	if err := t.runPhases(phases, r, o.report, cmd.OutOrStdout()); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "\n%s\nwrote %s\n", r.verdict(), o.report)
	if !r.passed() {
		return fmt.Errorf("the acceptance test did not pass; %s has each command and its output", o.report)
	}
	return nil
}

// runPhases fills in a report. It writes the file after every step, so that the report survives if the test is killed.
func (r *runner) runPhases(phases [][]step, rep report, file string, progress io.Writer) error {
	done := 0
	write := func() error {
		if done < len(rep.results) {
			rep.results[done].reason = "the test was at this step"
		}
		return os.WriteFile(file, []byte(rep.String()), 0o644) //nolint:gosec // It has no secrets.
	}
	err := write()
	if err != nil {
		return err
	}
	for _, phase := range phases {
		for result := range r.runPhase(phase) {
			fmt.Fprintln(progress, result)
			rep.results[done] = result
			done++
			err = write() // The cleanup must run even if this fails, and the last write has everything.
		}
	}
	return err
}
