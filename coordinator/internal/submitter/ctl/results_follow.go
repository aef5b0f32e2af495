package ctl

import (
	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

// applyFollow checks --follow and its -o, and sets what they imply. Without --follow, GRID_OUTPUT has no effect on results.
func (a *app) applyFollow(cmd *cobra.Command, o *resultsOptions, format string) error {
	explicit := cmd.Flags().Changed(outputFlagName)
	switch {
	case !o.Follow && explicit:
		return jobs.Errorf(jobs.Invalid, "-o goes with --follow")
	case !o.Follow:
		return nil
	case o.Concat:
		return jobs.Errorf(jobs.Invalid, "--follow and --concat exclude each other: one prints in order of completion, the other in unit order")
	case !o.Wait && cmd.Flags().Changed("wait"):
		return jobs.Errorf(jobs.Invalid, "--follow always waits, so it does not go with --wait=false")
	case format == formatJSON:
		a.format, o.followJSON = formatJSON, true
	case explicit:
		return jobs.Errorf(jobs.Invalid, "-o %s: expected json", clip(format))
	}
	o.Wait = true
	return nil
}

func (a *app) printFollowed(unit uint64, p results.Parameters, r *results.Result) error {
	stdout, err := r.Data().Stdout.Bytes()
	if err != nil {
		return err
	}
	if a.format != formatJSON {
		_, err := a.output(a.stdout).Write(stdout)
		return err
	}
	row := results.Row{Unit: unit, Status: r.Status}.WithFailure(r.Failure)
	return results.WriteJSONLine(a.output(a.stdout), row, p, stdout)
}
