package records

import (
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
)

// Why is a failure as a ledger has it: without its text, or those of a job that fails would fill every peer's memory.
type Why struct {
	Unit    uint64
	From    ledger.ReportRef
	Failure *jobs.Failure
}

// Explain reads the texts of failures from the reports that they come from, each report once. It sorts what it is given.
func (s *Store) Explain(failures []Why) error {
	slices.SortFunc(failures, func(a, b Why) int { return a.From.ID.Compare(b.From.ID) })
	for report, group := range lists.Groups(failures, func(w *Why) jobs.Digest { return w.From.ID }) {
		if err := s.explain(report, group); err != nil {
			return err
		}
	}
	return nil
}

// explain is Explain for failures of one report.
func (s *Store) explain(report jobs.Digest, failures []Why) error {
	o, err := s.Get(report)
	if err != nil {
		return err
	}
	r, err := record.DecodeReport(o.Envelope.Payload)
	if err != nil {
		return err
	}
	type run struct {
		unit    uint64
		attempt uint32
	}
	texts := map[run]string{}
	for _, b := range r.Bundles {
		for _, u := range b.Units {
			texts[run{u.Unit, b.Attempt}] = u.Failure.Text
		}
	}
	for _, w := range failures {
		w.Failure.Text = texts[run{w.Unit, w.From.Attempt}]
	}
	return nil
}
