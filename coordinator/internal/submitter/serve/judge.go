package serve

import (
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// judge sorts a client's evidence about results. It returns the names of the notes, and the error about the risks that are not accepted.
func judge(start header, path string) (judgeEvent, error) {
	var r struct {
		Evidence    []notice.Notice `json:"evidence"`
		AcceptRisks []string        `json:"accept_risks"`
		Consequence string          `json:"consequence"`
	}
	e := judgeEvent{header: start}
	if err := readDescription(path, &r); err != nil {
		return e, err
	}
	for i := range r.Evidence {
		if err := r.Evidence[i].Sort(); err != nil {
			return e, jobs.Errorf(jobs.Invalid, "cannot judge the evidence: %w", err)
		}
		if r.Evidence[i].Kind == notice.Note {
			e.Notes = append(e.Notes, r.Evidence[i].Name)
		}
	}
	accepted := risk.Accepted{Names: r.AcceptRisks, Option: "accept_risks"}
	if open := accepted.Open(r.Evidence); len(open) > 0 {
		stop := &risk.Error{Consequence: r.Consequence, Risks: open}
		e.Error = new(newErrorEvent("", stop.WithOverride("or, to accept that, "+accepted.Remedy(open))))
	}
	return e, nil
}
