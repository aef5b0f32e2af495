package deliver_test

import (
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/record"
)

func TestVisitWarnsOnceOfEqualUnits(t *testing.T) {
	for stderr, want := range map[string]string{"sh: 1: jq: not found\n": "warning unit unit unit", "": "unit unit unit warning"} {
		t.Run(want, func(t *testing.T) {
			inProject(t, func(p *project) {
				p.Work(func(gridtest.Unit) gridtest.Result {
					return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Stderr: []byte(stderr)}}
				})
				j, err := job.Open(p.T.Context(), p.client, p.Submit(3).ID.String(), job.Options{})
				p.must(err)
				var events []string
				p.hooks.Notify = func(n notice.Notice) { events = append(events, string(n.Kind)) }
				p.hooks.OnUnit = func(uint64, results.Parameters, *results.Result) error {
					events = append(events, "unit")
					return nil
				}
				_, err = deliver.Visit(p.T.Context(), deliver.Grid{Job: j}, collect.Delivered, p.hooks)
				if got := strings.Join(events, " "); got != want || err != nil {
					t.Errorf("with %q: got %q, %v", stderr, got, err)
				}
			})
		})
	}
}
