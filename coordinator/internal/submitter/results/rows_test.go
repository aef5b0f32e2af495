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

type fixedParameters struct {
	columns []string
	rows    [][]string
}

func (p *fixedParameters) Columns() []string           { return p.columns }
func (p *fixedParameters) Values(unit uint64) []string { return p.rows[unit] }

func TestSavedParametersAreThoseThatWereSaved(t *testing.T) {
	want := &fixedParameters{columns: []string{"z", "a"}, rows: [][]string{{"1", "2"}, {"2", ""}, {"1", "1"}}}
	f, err := Open(t.TempDir(), Job{ID: jobs.Digest{1}, Units: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.SetParameters(want)
	if err := f.Save(); err != nil {
		t.Fatal(err)
	}
	got, err := f.SavedParameters()
	if err != nil || !slices.Equal(got.Columns(), want.columns) {
		t.Fatal(got, err)
	}
	for unit, values := range want.rows {
		if !slices.Equal(got.Values(uint64(unit)), values) {
			t.Errorf("unit %d has %q", unit, got.Values(uint64(unit)))
		}
	}
	f.job.Units++
	if _, err := f.SavedParameters(); jobs.KindOf(err) != jobs.Corrupt {
		t.Errorf("with a unit missing: %v", err)
	}
}
