package ctl

import (
	"fmt"
	"runtime"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

// notSent returns all that the job's scripts mention and its units do not get.
func (j *loadedJob) notSent() []unsent.Missing {
	certain, mayBeOutputs := j.Missing()
	return append(mayBeOutputs, certain...)
}

// warnOfLacking prints the warnings about the files that one unit lacked.
func warnOfLacking(con *Console, j *localJob, o runOptions, r *results.Result) {
	lacking := deliver.ReviewUnit(j.Review, o.unit, r, j.Adviser.WarnOfObserved)
	switch j.Adviser.WarnOfLacking(lacking, j.manifest.Group.NameOrEmpty()); {
	case lacking.ObservedUnits > 0:
	case o.fullTrial:
		con.notify(notice.Infof("no trial run observed the unit to its end").WithHint("compare its result with a direct run"))
	case len(lacking.Observed)+len(lacking.Mentioned) > 0 && runtime.GOOS == "linux" && j.manifest.IsNative():
		con.hint("to observe the whole unit, add --full-trial")
	}
}

// hintAtUnobserved is for units that succeed although they lack files. Sending only the named files could leave other results wrong.
func (d *delivery) hintAtUnobserved() {
	l, isAccepted := d.Lacking, func(r results.Row) bool { return r.Status == ledger.Accepted }
	if l != nil && len(l.Observed) > 0 && l.ObservedUnits < d.Rows.Len() && d.Rows.Any(isAccepted) {
		d.con.hint(fmt.Sprintf("only %d of %s were observed to their end, and the others may lack similar files", l.ObservedUnits, program.Count(d.Rows.Len(), "unit")))
	}
}

// missingRows lists all that a job's units will lack, for validate.
func missingRows(missing []unsent.Missing) (rows [][]string) {
	for _, m := range missing {
		rows = append(rows, []string{"not sent", fmt.Sprintf("%s (%s)", m, m.Reason)})
	}
	return rows
}
