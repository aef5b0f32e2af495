package results

import (
	"os"
	"path/filepath"
	"testing"

	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// TestMain keeps the backups out of the user's cache.
func TestMain(m *testing.M) {
	cache, err := os.MkdirTemp("", "results-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(cache)
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		if err := os.Setenv(name, cache); err != nil {
			panic(err)
		}
	}
	m.Run()
}

// expectBackups compares the backups of files in the current folder with a list of "path=content", and their number.
func expectBackups(t *testing.T, b *undo.Backups, files int, want map[string]string) {
	t.Helper()
	dir, saved := b.Saved()
	for name, text := range want {
		if got := contentOf(dir, name); got != text {
			t.Errorf("the backup of %s is %q, want %q", name, got, text)
		}
	}
	if saved != files {
		t.Errorf("%d files were saved, want %d", saved, files)
	}
}

func TestOnlyChangedResultsAreSaved(t *testing.T) {
	next := Job{ID: jobs.Digest{1}, Name: "next", Units: 1, Local: true, Replace: true}
	for name, replace := range map[string]func(*testing.T, *Folder){
		"fetched again": func(t *testing.T, f *Folder) { putFiles(t, reopen(t, f, f.job), "a", "a", "a", "a") },
		"a changed local job": func(t *testing.T, f *Folder) {
			next.Backups = f.job.Backups
			reopen(t, f, next)
		},
		"fewer units": func(t *testing.T, f *Folder) {
			fewer := f.job
			fewer.Units, fewer.Replace = 1, true
			putFiles(t, reopen(t, f, fewer), "a")
		},
		"another job": func(t *testing.T, f *Folder) {
			closeNow(t, f)
			next.Backups = f.job.Backups
			staged := open(t, filepath.Join(f.dir, "staging"), next)
			must(t, staged.Save())
			must(t, staged.ReplaceParent())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			f := open(t, ".", Job{Name: "first", Units: 4, Local: true})
			putFiles(t, f, "a", "a", "a")
			put(t, f, 3, Result{Status: ledger.Failed, Failure: jobs.Failure{Kind: jobs.FailureTrap}})
			planted := map[string]string{"units/000001/out/a": "corrected", "units/000002/notes.txt": "checked", "combined/notes.txt": "mine"}
			for name, text := range planted {
				writeText(t, name, text)
			}
			replace(t, f)
			expectBackups(t, f.job.Backups, 2*(unitFiles+1)+2, planted)
		})
	}
}

func TestNotesInAStagingFolderAreSaved(t *testing.T) {
	t.Chdir(t.TempDir())
	closeNow(t, open(t, ".", Job{Name: "first", Units: 1}))
	staged := open(t, "staging", Job{ID: jobs.Digest{1}, Name: "next", Units: 1})
	putFiles(t, staged, "a")
	writeText(t, "staging/notes.txt", "checked")
	must(t, staged.Save())
	must(t, staged.ReplaceParent())
	expectBackups(t, staged.job.Backups, 1, map[string]string{"staging/notes.txt": "checked"})
}

func TestReplaceKeepsOldResultsUntilTheEnd(t *testing.T) {
	dir, next := t.TempDir(), Job{ID: jobs.DigestOf([]byte("next")), Name: "next", Units: 1}
	old := open(t, dir, squares)
	putFiles(t, old, "old", "older")
	closeNow(t, old)
	if err := os.WriteFile(filepath.Join(dir, "notes"), []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	staging, err := Staging(dir, jobs.JobID(next.ID))
	if err != nil || Replaceable(dir) != nil || Free(dir) == nil {
		t.Fatal(err, Replaceable(dir), Free(dir))
	}
	f := open(t, staging, next)
	putFiles(t, f, "a")
	if err := f.Save(); err != nil || !Holds(dir, squares.ID) || contentOf(dir, "units/000000/out/old") != "new" {
		t.Fatal("the old results are gone", err)
	}
	if err := f.ReplaceParent(); err != nil {
		t.Fatal(err)
	}
	if _, whole := f.Verified(0); !whole || f.Dir() != dir || !Holds(dir, next.ID) || contentOf(dir, "notes") != "mine" {
		t.Error("the folder does not have the new results and the notes")
	}
	if _, err := os.Stat(staging); err == nil || contentOf(dir, "units/000001/out/older") != "missing" {
		t.Error("the staging folder or an old unit is left")
	}
	if again, err := Staging(dir, jobs.JobID(next.ID)); again != dir || err != nil {
		t.Errorf("the next download goes to %s, %v", again, err)
	}
}
