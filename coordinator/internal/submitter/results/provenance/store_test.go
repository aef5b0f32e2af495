package provenance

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
	s, record := Store{Dir: filepath.Join(t.TempDir(), "written")}, TableRecord{Job: jobs.Digest{1}, Complete: true}
	check := func(s Store, name string, want TableRecord) {
		t.Helper()
		if got, ours := s.Table(name); got != want || ours != (want == record) {
			t.Errorf("%s: got %+v, %t", name, got, ours)
		}
	}
	first, second := jobs.DigestOf([]byte("unit,a\n")), jobs.DigestOf([]byte("unit,b\n"))
	writeText(t, "t.csv", "unit,a\n")
	writeText(t, "copy.csv", "unit,a\n")
	must(t, Store{}.RecordTable("t.csv", first, record))
	check(Store{}, "t.csv", TableRecord{})
	check(s, "t.csv", TableRecord{})
	must(t, s.RecordTable("t.csv", first, record))
	absolute, err := filepath.Abs("t.csv")
	must(t, err)
	check(s, absolute, record)
	check(s, "copy.csv", TableRecord{})
	writeText(t, "t.csv", "unit,b\n")
	check(s, "t.csv", TableRecord{})

	writeText(t, "t.csv", "unit,a\n")
	must(t, s.RecordTable("t.csv", second, record))
	check(s, "t.csv", record) // The process was killed before it replaced the table.
	writeText(t, "t.csv", "unit,b\n")
	check(s, "t.csv", record)
	entry := filepath.Join(s.Dir, entryName("table", absolute))
	if info, err := os.Stat(entry); err != nil || runtime.GOOS != "windows" && info.Mode() != 0o600 {
		t.Errorf("the entry is %v, %v", info, err)
	}
	whole := contentOf(entry)
	for size := range len(whole) {
		writeText(t, entry, whole[:size])
		check(s, "t.csv", TableRecord{})
	}
}

func TestOldEntriesAreDeleted(t *testing.T) {
	s, table := Store{Dir: t.TempDir()}, filepath.Join(t.TempDir(), "t.csv")
	writeText(t, table, "")
	days := map[string]int{entryName("old"): 370, entryName("recent"): 360, "notes": 370}
	for name, age := range days {
		writeText(t, filepath.Join(s.Dir, name), "kept")
		must(t, os.Chtimes(filepath.Join(s.Dir, name), time.Time{}, time.Now().AddDate(0, 0, -age)))
	}
	must(t, s.RecordTable(table, jobs.Digest{}, TableRecord{}))
	for name := range days {
		if kept := contentOf(s.Dir, name) == "kept"; kept == (name == entryName("old")) {
			t.Errorf("%s: kept is %t", name, kept)
		}
	}
}

func TestReviewIsLoadedOnlyIntactAndForItsJob(t *testing.T) {
	s, job := Store{Dir: filepath.Join(t.TempDir(), "written")}, jobs.Digest{1}
	review := slices.Repeat([]string{"a name\nof two lines"}, 10_000) // It exceeds the limit of one line.
	must(t, s.SaveReview(job, []string{"replaced"}))
	must(t, s.SaveReview(job, review))
	must(t, Store{}.SaveReview(job, review))
	var got []string
	if !s.LoadReview(job, &got) || !slices.Equal(got, review) {
		t.Errorf("loaded %d of %d names", len(got), len(review))
	}
	if s.LoadReview(jobs.Digest{2}, &got) || (Store{}).LoadReview(job, &got) || s.LoadReview(job, new(int)) {
		t.Error("loaded for another job, without a folder, or into another type")
	}
	entry := filepath.Join(s.Dir, entryName("review", job.String()))
	must(t, os.Truncate(entry, 100))
	if s.LoadReview(job, &got) {
		t.Error("a truncated review was loaded")
	}
	if (Store{Dir: entry}).SaveReview(job, review) == nil {
		t.Error("no error although the folder is a file")
	}
}

func contentOf(name ...string) string {
	text, err := os.ReadFile(filepath.Join(name...))
	if err != nil {
		return "missing"
	}
	return string(text)
}
