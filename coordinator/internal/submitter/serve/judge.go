package serve

import (
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// judge sorts a client's evidence about results. It returns the names of the notes, and the error about the risks that are not accepted.
func judge(start header, path string) (judgeEvent, error) {
	var r struct {
		Evidence []struct {
			notice.Notice
			// An entry with Lacks stands for the notices about those.
			Lacks   []draft.Lack `json:"lacks"`
			Offered []string     `json:"offered"`
		} `json:"evidence"`
		Public      bool     `json:"public"`
		AcceptRisks []string `json:"accept_risks"`
		Consequence string   `json:"consequence"`
	}
	e := judgeEvent{header: start}
	if err := readDescription(path, &r); err != nil {
		return e, err
	}
	var evidence []notice.Notice
	for _, entry := range r.Evidence {
		notices := []notice.Notice{entry.Notice}
		if entry.Lacks != nil {
			notices = draft.AdviseCalls(entry.Lacks, entry.Offered, r.Public)
		}
		for _, n := range notices {
			if err := n.Sort(); err != nil {
				return e, jobs.Errorf(jobs.Invalid, "cannot judge the evidence: %w", err)
			} else if n.Kind == notice.Note && entry.Lacks != nil {
				e.Notices = append(e.Notices, partsOf(n))
			} else if n.Kind == notice.Note {
				e.Notes = append(e.Notes, n.Name)
			}
			evidence = append(evidence, n)
		}
	}
	accepted := risk.Accepted{Names: r.AcceptRisks, Option: "accept_risks"}
	if open := accepted.Open(evidence); len(open) > 0 {
		stop := &risk.Error{Consequence: r.Consequence, Risks: open}
		e.Error = new(newErrorEvent("", stop.WithOverride("or, to accept that, "+accepted.Remedy(open))))
	}
	return e, nil
}
