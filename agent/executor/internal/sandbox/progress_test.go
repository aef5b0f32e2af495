//go:build linux || windows

package sandbox

import "testing"

func TestStopsWithoutProgressLengthenTheInterval(t *testing.T) {
	var p restartProgress
	for i, stop := range []struct {
		advanced  bool
		intervals int // until the next stop
	}{{true, 1}, {false, 4}, {false, 16}, {true, 1}, {false, 4}, {false, 16}} {
		if err := p.record(stop.advanced); err != nil {
			t.Fatalf("stop %d: %v", i, err)
		}
		intervals := 1
		for p.skipRequest(true) {
			intervals++
		}
		if intervals != stop.intervals {
			t.Errorf("after stop %d, the command runs for %d intervals, expected %d", i, intervals, stop.intervals)
		}
	}
	if p.record(false) == nil {
		t.Error("a third stop without progress does not fail the unit")
	}
}

func TestUrgentRequestsAreNeitherDeclinedNorCounted(t *testing.T) {
	p := restartProgress{stopsWithoutProgress: maxStopsWithoutProgress - 1, requestsToSkip: 5}
	for range maxStopsWithoutProgress {
		if skipped, err := p.skipRequest(false), p.record(false); skipped || err != nil {
			t.Fatalf("declined: %t, %v", skipped, err)
		}
	}
}
