package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// showUnitWarnings prints the warnings about the delivered units.
func (d *delivery) showUnitWarnings(ctx context.Context) {
	remedy := func(packages []string) string { return d.softwareRemedy(ctx, packages) }
	jobview.ShowWarnings(d.con, warnings.Job{Caller: d.Adviser.Caller, Reuses: d.manifest.Reuses(), RemedyForR: remedy}.OfUnits(d.Notices, d.Rows))
}

// softwareRemedy is draft.Draft.SoftwareRemedy. It returns "" without a draft.
func (d *delivery) softwareRemedy(ctx context.Context, rPackages []string) string {
	if d.Draft == nil {
		return ""
	}
	return d.Draft.SoftwareRemedy(ctx, rPackages)
}

// hintAtUnobserved is for units that succeed although they lack files. Sending only the named files could leave other results wrong.
func (d *delivery) hintAtUnobserved() {
	l, isAccepted := d.Lacking, func(r results.Row) bool { return r.Status == ledger.Accepted }
	if l != nil && len(l.Observed) > 0 && l.ObservedUnits < d.Rows.Len() && d.Rows.Any(isAccepted) {
		d.con.Hint(fmt.Sprintf("only %d of %s were observed to their end, and the others may lack similar files", l.ObservedUnits, program.Count(d.Rows.Len(), "unit")))
	}
}

// hintAtSuccessCodes prints a hint if units have failed with a quiet exit, as grep does without a match. It reports whether that is
// true of all failed units, so that a retry would be useless.
func (d *delivery) hintAtSuccessCodes() (allQuiet bool) {
	marked := jobs.Failure{Kind: jobs.FailureExit, Text: ledger.QuietExitText}
	unmarked := jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}
	// Local runs and older agents do not mark quiet exits, so the first failed unit's standard error stands for all.
	firstIsQuiet := !d.Options.NoFolder && len(d.FailureTail) == 0
	quiet, others := 0, 0
	for row := range d.Rows.All() {
		switch {
		case row.Status != ledger.Failed:
		case row.Failure == marked, row.Failure == unmarked && firstIsQuiet:
			quiet++
		default:
			firstIsQuiet = firstIsQuiet && quiet > 0
			others++
		}
	}
	if quiet == 0 {
		return false
	}
	d.con.Hint("grep, diff and similar programs answer \"no\" with exit code 1 and no error message: to accept that, " + d.Adviser.AcceptExitCode1)
	return others == 0
}

const missingParallelCommandHint = "check its spelling, or supply it with -p PACKAGE, or put the program into the current folder"

// missingCommandError ends the wait for a job whose command no PC has.
type missingCommandError struct{ reason string }

func (e *missingCommandError) Error() string { return e.reason }

// cancelForMissingCommand ends a job whose command no PC has, and deletes its temporary folder.
func (d *delivery) cancelForMissingCommand(ctx context.Context, missing *missingCommandError) error {
	id := d.job.ID().Short()
	if _, err := d.job.Cancel(ctx); err != nil {
		return jobs.WithHint(fmt.Errorf("%w; cancel job %s: %w", missing, id, err), "try again: gridctl cancel %s", id)
	}
	d.con.Infof("cancelled job %s", id)
	if d.Claim != nil {
		d.Claim.Concluded = true
	}
	return jobs.WithHint(errors.Join(missing, os.RemoveAll(d.Options.Dir)), "%s", cmp.Or(d.softwareRemedy(ctx, nil), missingParallelCommandHint))
}
