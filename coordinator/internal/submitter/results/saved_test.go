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
	row.Status = ledger.Failed
	f.Note(row)
	expect("not accepted", f.Save(), false)
	expect("listed again", errors.Join(put("own"), f.Save()), true)
	expect("a file in place of the folder", errors.Join(os.RemoveAll(f.UnitDir(0)), os.WriteFile(f.UnitDir(0), nil, 0o600)), false)
}

func TestAnUnfinishedDownloadKeepsOnlyListedIntactResults(t *testing.T) {
	const intact, deleted, unlisted, downloaded = 0, 1, 2, 3
	f, err := Open(t.TempDir(), Job{ID: jobs.Digest{1}, Name: "job", Units: 4})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	put := func(unit uint64) error { return f.Put(unit, &Result{Status: ledger.Accepted}) }
	err = errors.Join(put(intact), put(deleted), f.Save(), put(unlisted), os.RemoveAll(f.UnitDir(deleted)))
	f.Rows().Clear()
	if err := errors.Join(err, put(downloaded), f.SaveUnfinished()); err != nil {
		t.Fatal(err)
	}
	listed, err := f.listedDigests()
	if err != nil {
		t.Fatal(err)
	}
	for unit, digest := range listed {
		if digest.IsZero() != (unit == deleted || unit == unlisted) {
			t.Errorf("unit %d is listed with the digest %s", unit, digest)
		}
	}
	if row := f.Rows().At(intact); row.Status != ledger.Open {
		t.Errorf("a later round would trust %+v", row)
	}
}
