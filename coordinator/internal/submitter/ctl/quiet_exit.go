package ctl

import (
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// hintAtSuccessCodes prints a hint if units have failed with a quiet exit, as grep does without a match. It reports whether that is
// true of all failed units, so that a retry would be useless.
func (d *delivery) hintAtSuccessCodes() (allQuiet bool) {
	marked := jobs.Failure{Kind: jobs.FailureExit, Text: ledger.QuietExitText}
	unmarked := jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}
	// Local runs and older agents do not mark quiet exits, so the first failed unit's standard error stands for all.
	firstIsQuiet := !d.options.NoFolder && len(d.FailureTail) == 0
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
	d.con.hint("grep, diff and similar programs answer \"no\" with exit code 1 and no error message: to accept that, " + d.adviser.AcceptExitCode1)
	return others == 0
}
