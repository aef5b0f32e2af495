package results

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestASavedResultMustBeInTheIndex(t *testing.T) {
	dir := t.TempDir()
	f, err := Open(dir, Job{ID: jobs.Digest{1}, Name: "job", Units: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	put := func(output string) error {
		return f.Put(0, &Result{Status: ledger.Accepted, Outcome: record.Outcome{Stdout: []byte(output)}})
	}
	expect := func(name string, stepErr error, want bool) {
		t.Helper()
		if saved, err := f.SavedResult(0); stepErr != nil || err != nil || (saved != nil) != want {
			t.Errorf("%s: %+v, %v, %v", name, saved, stepErr, err)
		}
	}
	expect("no index", put("own"), false)
	expect("listed", f.Save(), true)
	expect("another job's folder", put("foreign"), false)
	expect("a truncated index", errors.Join(f.Save(), os.Truncate(filepath.Join(dir, indexFile), 20)), false)
	row := f.Rows().At(0)
	row.Status = ledger.Conflict
	f.Note(row)
	expect("not accepted", f.Save(), false)
}
