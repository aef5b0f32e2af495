package draft

import (
	"fmt"

	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// Ask puts a question to the user. If it cannot, the answer is no.
type Ask func(question string) (bool, error)

// Approve refuses the result of Contents if it has private data that the user has not named or accepted, and does not agree to send. It
// also gives the warnings about the job's files. ask is optional.
func (d *Draft) Approve(contents sent.Job, notify func(notice.Notice), ask Ask) error {
	d.WarnOfFiles(contents.Files, notify)
	risks := contents.Risks(d.accepted)
	if len(risks) == 0 {
		return nil
	}
	if ask != nil {
		if agreed, err := ask(contents.Warning(risks) + "\nsend the job with these?"); agreed || err != nil {
			return err
		}
	}
	return fmt.Errorf("nothing was sent, because %w", contents.Refusal(risks, d.accepted))
}

// RefuseToSave returns an error if a line that is about to be saved has risks. The saved job names each match of a glob and each copied
// package singly, so a submission would send them.
func RefuseToSave(contents sent.Job, accepted risk.Accepted) error {
	if refusal := contents.Refusal(contents.Risks(accepted), accepted); refusal != nil {
		return fmt.Errorf("the job was not saved, because %w", refusal)
	}
	return nil
}

// Warn is Approve for a command that sends nothing. The refusal becomes a warning.
func (d *Draft) Warn(contents sent.Job, notify func(notice.Notice)) {
	d.WarnOfFiles(contents.Files, notify)
	if refusal := contents.Refusal(contents.Risks(d.accepted), d.accepted); refusal != nil {
		notify(notice.Warningf("a submission would ask or stop, because %v", refusal).WithHint(jobs.HintOf(refusal)))
	}
}

// WarnOfFiles gives the warnings about a line's files that do not concern private data.
func (d *Draft) WarnOfFiles(files []sent.File, notify func(notice.Notice)) {
	if d.line == nil {
		return
	}
	notify(notice.Warningf("%s", d.line.exclusionWarning(files)))
	notify(notice.Unknown.Newf("%s", d.uncalledPythonWarning(files)))
}
