package results

import (
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

func TestRowsKeepCausesWithEqualTexts(t *testing.T) {
	all := []Row{
		Row{Unit: 0, Status: ledger.Failed}.WithFailure(jobs.Failure{Kind: jobs.FailureTimeout}),
		{Unit: 1, Status: ledger.Open, Reason: "timeout", Absence: Offline},
		{Unit: 2, Status: ledger.Open, Reason: "timeout"},
	}
	rows := NewRows(3)
	rows.Set(all...)
	for _, want := range all {
		if got := rows.At(want.Unit); got != want || got.Reason != "timeout" {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
