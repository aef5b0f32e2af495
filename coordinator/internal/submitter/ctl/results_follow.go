package ctl

import (
	"github.com/spf13/cobra"

	"idlegrid/jobs"
)

// applyFollow checks --follow and its -o, and sets what they imply. Without --follow, GRID_OUTPUT has no effect on results.
func applyFollow(con *Console, cmd *cobra.Command, o *resultsOptions, format string) error {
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
		con.format, o.followJSON = formatJSON, true
	case explicit:
		return jobs.Errorf(jobs.Invalid, "-o %s: expected json", clip(format))
	}
	o.Wait = true
	return nil
}
