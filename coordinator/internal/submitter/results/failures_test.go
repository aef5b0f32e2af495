package results

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

func putFailure(t *testing.T, f *Folder, unit uint64) {
	t.Helper()
	put(t, f, unit, Result{Status: ledger.Failed, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "unreachable"}})
}

func TestAFolderWithOnlyFailuresIsFree(t *testing.T) {
	write := func(f *Folder, name, text string) error {
		name = filepath.Join(f.Dir(), filepath.FromSlash(name))
		return joined(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600))
	}
	// Except in the cases with isEmpty, unit 19 has failed first.
	for name, c := range map[string]struct {
		change          func(*testing.T, *Folder) error
		isEmpty, isFree bool
	}{
		"a failure":             {isFree: true, change: func(_ *testing.T, f *Folder) error { return f.Save() }},
		"no units.json":         {isFree: true, change: func(*testing.T, *Folder) error { return nil }},
		"a half-written folder": {isFree: true, change: func(_ *testing.T, f *Folder) error { return write(f, "units/"+durable.TempName()+"/stdout", "") }},
		"a failure without output": {isEmpty: true, isFree: true, change: func(_ *testing.T, f *Folder) error {
			f.Note(Row{Unit: 19, Status: ledger.Failed})
			return f.Save()
		}},
		"no result": {isEmpty: true, change: func(_ *testing.T, f *Folder) error { return f.Save() }},
		"a success that units.json lacks": {change: func(t *testing.T, f *Folder) error {
			err := f.Save()
			put(t, f, 3, success())
			return err
		}},
		"a success only in units.json": {change: func(_ *testing.T, f *Folder) error {
			f.Note(Row{Unit: 3, Status: ledger.Accepted})
			return f.Save()
		}},
		"combined output":      {change: func(_ *testing.T, f *Folder) error { return write(f, "combined/stdout", "") }},
		"no meta.json":         {change: func(_ *testing.T, f *Folder) error { return write(f, "units/000003/stdout", "") }},
		"a damaged meta.json":  {change: func(_ *testing.T, f *Folder) error { return write(f, "units/000003/meta.json", "{") }},
		"a damaged units.json": {change: func(_ *testing.T, f *Folder) error { return write(f, "units.json", "[{") }},
		"a file of the user's": {change: func(_ *testing.T, f *Folder) error { return write(f, "units/notes.txt", "") }},
	} {
		for _, local := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
			t.Run(fmt.Sprint(name, ", local ", local), func(t *testing.T) {
				dir, first := t.TempDir(), squares
				first.Local = local[0]
				next := Job{ID: jobs.DigestOf([]byte("next")), Name: "next", Units: 5, Local: local[1]}
				f := open(t, dir, first)
				if !c.isEmpty {
					putFailure(t, f, 19)
				}
				if err := joined(c.change(t, f), write(f, "mine.txt", "mine"), f.Close()); err != nil {
					t.Fatal(err)
				}
				before := tree(t, dir)
				if err := Free(dir); (err == nil) != c.isFree {
					t.Errorf("Free: %v", err)
				}
				if staging, err := Staging(dir, jobs.JobID(next.ID)); err != nil || (staging == dir) != c.isFree {
					t.Errorf("Staging: %s, %v", staging, err)
				}
				if !c.isFree {
					if _, err := Open(dir, next); jobs.KindOf(err) != jobs.Exists {
						t.Errorf("Open: %v", err)
					}
				}
				if after := tree(t, dir); !reflect.DeepEqual(after, before) {
					t.Errorf("the files have changed from %q to %q", before, after)
				}
				if !c.isFree {
					return
				}
				if f = open(t, dir, next); f.Replaced() || !Holds(dir, next.ID) {
					t.Errorf("replaced: %t; holds the next job: %t", f.Replaced(), Holds(dir, next.ID))
				}
				for name, stays := range map[string]bool{"units/000019": false, "units.json": false, "mine.txt": true} {
					if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != stays {
						t.Errorf("%s: %v", name, err)
					}
				}
			})
		}
	}
}

func TestAJobKeepsItsOwnFailures(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	putFailure(t, f, 3)
	if _, err := os.Stat(reopen(t, f, squares).UnitDir(3)); err != nil {
		t.Error(err)
	}
}

func TestAStagedDownloadContinuesBesideFailures(t *testing.T) {
	f, next := open(t, t.TempDir(), squares), Job{ID: jobs.DigestOf([]byte("next")), Units: 5}
	first, err := Staging(f.Dir(), jobs.JobID(next.ID))
	if err != nil {
		t.Fatal(err)
	}
	put(t, open(t, first, next), 0, success())
	putFailure(t, f, 3)
	if again, err := Staging(f.Dir(), jobs.JobID(next.ID)); again != first || err != nil {
		t.Errorf("got %s, %v, want %s", again, err, first)
	}
}
