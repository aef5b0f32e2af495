package serve

import (
	"cmp"
	"io/fs"
	"os"

	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/risk"
)

// describe summarises the files and values that a client is about to send, and lists those that look private.
func describe(start header, path string) (describeEvent, error) {
	var r struct {
		sent.Job
		AcceptRisks []string `json:"accept_risks"`
	}
	err := readDescription(path, &r)
	accepted := risk.Accepted{Names: r.AcceptRisks, Option: "accept_risks"}
	if err := cmp.Or(err, accepted.Check()); err != nil {
		return describeEvent{}, err
	}
	r.Open = func(f sent.File) (fs.File, error) { return os.Open(cmp.Or(f.Source, os.DevNull)) } // The source is optional.
	risks := r.Risks(accepted)
	e := describeEvent{header: start, Description: sent.Describe(r.Job), Risks: risk.Names(risks), Warning: r.Warning(risks)}
	if len(risks) > 0 {
		e.Remedy = accepted.Remedy(risks)
	}
	return e, nil
}
