package results

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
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

func TestCollectSavesWhatItReplacesOrRemoves(t *testing.T) {
	c := newCollector(t)
	t.Chdir(c.target)
	c.options.Replace = true
	c.write("mine", "0")
	c.collect(Collected{Files: 5}, "mine=1 new=1 delivered=1 same=1 d/stale=1")
	c.collect(Collected{Files: 4, Removed: 1}, "mine=1 new=1 delivered=2 same=1")
	expectBackups(t, c.f.job.Backups, 3, map[string]string{"mine": "0", "delivered": "1", "d/stale": "1"})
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

func BenchmarkReplace(b *testing.B) {
	const files = 10_000
	f, err := Open(b.TempDir(), Job{Name: "replace", Units: 1})
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	target := b.TempDir()
	for round := range b.N + 1 {
		r := Result{Status: ledger.Accepted}
		for i := range files {
			r.Outcome.Files = append(r.Outcome.Files, record.File{Path: fmt.Sprint(i), Data: fmt.Appendf(nil, "%1000d", round)})
		}
		b.StopTimer()
		if err := f.Put(0, &r); err != nil {
			b.Fatal(err)
		} else if round > 0 {
			b.StartTimer()
		}
		if _, err := f.Collect(target, CollectOptions{Replace: true}); err != nil {
			b.Fatal(err)
		}
	}
}
