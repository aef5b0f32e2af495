package results

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"idlegrid/jobs/folders"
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
	project, written := t.TempDir(), Written{Dir: t.TempDir()}
	check(os.CopyFS(project, fstest.MapFS{"empty/.gitkeep": {}, "full/old": {}}))
	from, err := Open(t.TempDir(), Job{Name: "j", Units: 1, Local: true})
	check(err)
	defer from.Close()
	files := []record.File{{Path: "empty/sub/x"}, {Path: "full/x"}, {Path: "new one/a/x"}}
	check(from.Put(0, &Result{Status: ledger.Accepted, Outcome: record.Outcome{Files: files}}))
	for _, target := range []string{".", "other", "."} {
		_, err = from.Collect(filepath.Join(project, target), CollectOptions{Written: written, Temporary: true})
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
	if got := written.Deliveries(filepath.Join(project, "new one")).Of("a").Effect; got != folders.Created {
		t.Errorf("seen from a subfolder: got %d", got)
	}
}
