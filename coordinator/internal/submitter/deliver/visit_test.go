package deliver_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs/record"
)

func TestVisitEndsWithItsRisksAndNotes(t *testing.T) {
	for stderr, want := range map[string]string{"sh: 1: jq: not found\n": "unit unit unit program:jq", "sh: 1: bc: not found\n": "unit unit unit", "": "unit unit unit same"} {
		t.Run(want, func(t *testing.T) {
			inProject(t, func(p *project) {
				p.Work(func(gridtest.Unit) gridtest.Result {
					return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Stderr: []byte(stderr)}}
				})
				j, err := job.Open(p.T.Context(), p.client, p.Submit(3).ID.String(), job.Options{})
				p.must(err)
				var events []string
				p.hooks.OnUnit = func(uint64, results.Parameters, *results.Result) error {
					events = append(events, "unit")
					return nil
				}
				report, err := deliver.Visit(p.T.Context(), deliver.Grid{Job: j}, collect.Delivered, []string{"program:bc"}, p.hooks)
				if withheld, isRisk := errors.AsType[*risk.Error](err); isRisk {
					events, err = append(events, risk.Names(withheld.Risks)...), nil
				}
				events = append(events, risk.Names(report.Notes)...)
				if got := strings.Join(events, " "); got != want || err != nil {
					t.Errorf("with %q: got %q, %v", stderr, got, err)
				}
			})
		})
	}
}
