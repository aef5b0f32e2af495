package results

import (
	"slices"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

func TestRowsKeepWhatWasSetLast(t *testing.T) {
	rows := NewRows(3 * chunkUnits)
	want := make([]Row, rows.Len())
	for unit := range rows.Len() {
		want[unit] = Row{Unit: unit, Status: ledger.Open}
	}
	for _, row := range []Row{
		{Unit: 1, Status: ledger.Failed, Reason: "a", Digest: jobs.Digest{1}},
		{Unit: chunkUnits - 1, Status: ledger.Open, Reason: "b"},
		{Unit: 3*chunkUnits - 1, Status: ledger.Failed, Reason: "a"},
		{Unit: 1, Status: ledger.Accepted, Digest: jobs.Digest{2}},
	} {
		rows.Set(row)
		want[row.Unit] = row
	}
	if !slices.Equal(slices.Collect(rows.All()), want) {
		t.Error("the rows differ from those that were set")
	}
	if row, found := rows.Find(Row.Unavailable); !found || row != want[chunkUnits-1] {
		t.Errorf("found %+v", row)
	}
}
