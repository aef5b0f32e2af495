package collect_test

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

func TestSupersededResults(t *testing.T) {
	visited := jobs.Digest{1}
	for name, test := range map[string]struct {
		now  results.Row
		want int
	}{
		"unchanged":         {results.Row{Status: ledger.Accepted, Digest: visited}, 0},
		"cannot be fetched": {results.Row{Status: ledger.Open, Reason: "its holders are off"}, 0},
		"another result":    {results.Row{Status: ledger.Accepted, Digest: jobs.Digest{2}}, 1},
		"open again":        {results.Row{Status: ledger.Open}, 1},
		"failed":            {results.Row{Status: ledger.Failed}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			rows, v := results.NewRows(1), &collect.Visitor{Visit: func(uint64, *results.Result) error { return nil }}
			if err := v.Begin(collect.Round{Rows: rows}); err != nil {
				t.Fatal(err)
			}
			if err := v.Put(0, &results.Result{Status: ledger.Accepted, Digest: visited}); err != nil {
				t.Fatal(err)
			}
			rows.Set(test.now)
			if got := v.Superseded(rows); len(got) != test.want {
				t.Errorf("got the units %v", got)
			}
		})
	}
}
