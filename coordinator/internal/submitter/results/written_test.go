package results

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"idlegrid/jobs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeText(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}

func TestOnlyARecordedAndUnchangedTableIsOurs(t *testing.T) {
	t.Chdir(t.TempDir())
	w, record := Written{Dir: filepath.Join(t.TempDir(), "written")}, TableRecord{Job: squares.ID, Complete: true}
	check := func(w Written, name string, want TableRecord) {
		t.Helper()
		if got, ours := w.Table(name); got != want || ours != (want == record) {
			t.Errorf("%s: got %+v, %t", name, got, ours)
		}
	}
	first, second := jobs.DigestOf([]byte("unit,a\n")), jobs.DigestOf([]byte("unit,b\n"))
	writeText(t, "t.csv", "unit,a\n")
	writeText(t, "copy.csv", "unit,a\n")
	must(t, Written{}.RecordTable("t.csv", first, record))
	check(Written{}, "t.csv", TableRecord{})
	check(w, "t.csv", TableRecord{})
	must(t, w.RecordTable("t.csv", first, record))
	absolute, err := filepath.Abs("t.csv")
	must(t, err)
	check(w, absolute, record)
	check(w, "copy.csv", TableRecord{})
	writeText(t, "t.csv", "unit,b\n")
	check(w, "t.csv", TableRecord{})

	writeText(t, "t.csv", "unit,a\n")
	must(t, w.RecordTable("t.csv", second, record))
	check(w, "t.csv", record) // The process was killed before it replaced the table.
	writeText(t, "t.csv", "unit,b\n")
	check(w, "t.csv", record)
	entry := filepath.Join(w.Dir, entryName("table", absolute))
	if info, err := os.Stat(entry); err != nil || runtime.GOOS != "windows" && info.Mode() != 0o600 {
		t.Errorf("the entry is %v, %v", info, err)
	}
	whole := contentOf(entry)
	for size := range len(whole) {
		writeText(t, entry, whole[:size])
		check(w, "t.csv", TableRecord{})
	}
}

func TestOldEntriesAreDeleted(t *testing.T) {
	w, table := Written{Dir: t.TempDir()}, filepath.Join(t.TempDir(), "t.csv")
	writeText(t, table, "")
	days := map[string]int{entryName("old"): 370, entryName("recent"): 360, "notes": 370}
	for name, age := range days {
		writeText(t, filepath.Join(w.Dir, name), "kept")
		must(t, os.Chtimes(filepath.Join(w.Dir, name), time.Time{}, time.Now().AddDate(0, 0, -age)))
	}
	must(t, w.RecordTable(table, jobs.Digest{}, TableRecord{}))
	for name := range days {
		if kept := contentOf(w.Dir, name) == "kept"; kept == (name == entryName("old")) {
			t.Errorf("%s: kept is %t", name, kept)
		}
	}
}

func TestReviewIsLoadedOnlyIntactAndForItsJob(t *testing.T) {
	w, job := Written{Dir: filepath.Join(t.TempDir(), "written")}, jobs.Digest{1}
	review := slices.Repeat([]string{"a name\nof two lines"}, 10_000) // It exceeds the limit of one line.
	must(t, w.SaveReview(job, []string{"replaced"}))
	must(t, w.SaveReview(job, review))
	must(t, Written{}.SaveReview(job, review))
	var got []string
	if !w.LoadReview(job, &got) || !slices.Equal(got, review) {
		t.Errorf("loaded %d of %d names", len(got), len(review))
	}
	if w.LoadReview(jobs.Digest{2}, &got) || (Written{}).LoadReview(job, &got) || w.LoadReview(job, new(int)) {
		t.Error("loaded for another job, without a folder, or into another type")
	}
	entry := filepath.Join(w.Dir, entryName("review", job.String()))
	must(t, os.Truncate(entry, 100))
	if w.LoadReview(job, &got) {
		t.Error("a truncated review was loaded")
	}
	if (Written{Dir: entry}).SaveReview(job, review) == nil {
		t.Error("no error although the folder is a file")
	}
}
