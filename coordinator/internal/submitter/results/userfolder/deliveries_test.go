package userfolder

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestCollectRecordsItsEffectsOnFolders(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	project, written := t.TempDir(), provenance.Store{Dir: t.TempDir()}
	check(os.CopyFS(project, fstest.MapFS{"empty/.gitkeep": {}, "full/old": {}}))
	from, err := results.Open(t.TempDir(), results.Job{Name: "j", Units: 1, Local: true})
	check(err)
	defer from.Close()
	files := []record.File{{Path: "empty/sub/x"}, {Path: "full/x"}, {Path: "new one/a/x"}}
	check(from.Put(0, &results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: files}}))
	for _, target := range []string{".", "other", "."} {
		_, err = Collect(from, filepath.Join(project, target), Options{Written: written, Temporary: true, Marks: []string{"a", "b"}})
		check(err)
	}
	for name, want := range map[string]folders.Delivery{
		"empty": folders.Filled, "empty/sub": folders.Created, "full": folders.Untouched, "new one": folders.Created, "new one/a": folders.Created,
		"other": folders.Created, "other/full": folders.Created, "absent": folders.Untouched,
	} {
		if got := written.Deliveries(project).Of(name).Effect; got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
	d := written.Deliveries(filepath.Join(project, "new one")).Of("a")
	if d.For([]string{"b", "c"}) != folders.Created || d.For([]string{"c"}) != folders.Untouched {
		t.Errorf("seen from a subfolder: got %+v", d)
	}
}

func TestReplaceKeepsTheFilesOfAFolderThatAUnitHasSkipped(t *testing.T) {
	project, dir, written := t.TempDir(), t.TempDir(), provenance.Store{Dir: t.TempDir()}
	mine := filepath.Join(project, "runs", "c")
	if err := errors.Join(os.MkdirAll(mine, 0o700), os.CopyFS(project, fstest.MapFS{"flags/README": {}, "runs/d/.gitkeep": {}})); err != nil {
		t.Fatal(err)
	}
	var got Collected
	for run, files := range [][]record.File{{{Path: "flags/0"}, {Path: "runs/a/x"}, {Path: "runs/b/old"}, {Path: "runs/c/x"}, {Path: "runs/d/x"}}, {{Path: "runs/b/new"}}} {
		from, err := results.Open(dir, results.Job{ID: jobs.Digest{byte(run)}, Name: "j", Units: 1, Local: true, Replace: true})
		if err != nil {
			t.Fatal(err)
		}
		putErr := from.Put(0, &results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: files}})
		got, err = Collect(from, project, Options{Written: written, Replace: true, Folders: []string{"runs/a", "runs/b", "runs/d"}})
		if err := errors.Join(putErr, err, from.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if got.Removed != 3 || !slices.Equal(got.Stale, []string{"runs/a/x", "runs/d/x"}) {
		t.Errorf("got %+v", got)
	}
	if entries, err := os.ReadDir(mine); err != nil || len(entries) > 0 {
		t.Errorf("the user's folder has %v: %v", entries, err)
	}
}
