package results

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/flush/flushtest"
)

// expectFlushes checks how often each file of a unit was flushed.
func expectFlushes(t *testing.T, r *flushtest.Recorder, f *Folder, unit uint64, want int) {
	t.Helper()
	counts := r.Counts()
	for name := range tree(t, f.UnitDir(unit)) {
		if got := counts[filepath.Join(f.UnitDir(unit), name)]; got != want {
			t.Errorf("%s of unit %d was flushed %d times, want %d", name, unit, got, want)
		}
	}
}

func TestTenTimesTheUnitsTakeAtMostTwelveTimesTheFlushes(t *testing.T) {
	flushes := func(units uint64) int {
		job, r := Job{ID: squares.ID, Name: "many", Units: units}, &flushtest.Recorder{}
		flusher, f := &Flusher{Method: r.Method()}, open(t, t.TempDir(), job)
		for unit := range units {
			f.SetFlusher(flusher)
			if put(t, f, unit, success()); unit%2 == 1 { // A round ends.
				must(t, errors.Join(f.Sync(), f.Save()))
				f = reopen(t, f, job)
			}
		}
		expectFlushes(t, r, f, 0, 1)
		expectFlushes(t, r, f, units-1, 1)
		return r.Total()
	}
	if few, many := flushes(6), flushes(60); many > 12*few {
		t.Errorf("%d and %d flushes", few, many)
	}
}

func TestSyncFlushesUnitsThatItHasNotSeenOnDisk(t *testing.T) {
	f, r := open(t, t.TempDir(), squares), &flushtest.Recorder{Fail: func(string) error { return os.ErrDeadlineExceeded }}
	for unit := range uint64(3) {
		put(t, f, unit, success())
	}
	f = reopen(t, f, squares) // An interrupted process has left them.
	flusher := &Flusher{Method: r.Method()}
	if f.SetFlusher(flusher); !errors.Is(f.Sync(), os.ErrDeadlineExceeded) {
		t.Error("a failed flush is no error")
	}
	r.Fail = nil
	must(t, f.Sync())

	f = reopen(t, f, squares) // Another process writes a unit between two rounds.
	put(t, f, 1, success())
	must(t, os.Chtimes(f.UnitDir(1), time.Time{}, time.Now().Add(time.Hour)))
	f.SetFlusher(flusher)
	put(t, f, 2, success())
	must(t, f.Sync())
	for unit, want := range []int{1, 2, 2} {
		expectFlushes(t, r, f, uint64(unit), want)
	}
}
