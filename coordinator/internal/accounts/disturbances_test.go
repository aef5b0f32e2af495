package accounts

import (
	"bytes"
	"math"
	"slices"
	"testing"
	"time"

	gridv1 "idlegrid/proto/grid/v1"
)

func TestDisturbancesAreCountedOnceAndShownOnTheHour(t *testing.T) {
	h := newHand(t)
	h.settle()
	var want float64
	for _, step := range []struct {
		name                string
		restart             bool
		agent               byte
		total, acknowledged uint64
		added               float64
	}{
		{"a first report", false, 1, 3, 0, 3},
		{"its reply was lost", false, 1, 4, 0, 1},
		{"another PC", false, 2, 2, 0, 2},
		{"the coordinator restarts", true, 1, 5, 4, 1},
		{"the PC has lost its statistics", false, 1, 0, 0, 0},
		{"and counts from zero", false, 1, 1, 0, 1},
		{"more acknowledged than counted", false, 3, 1, 9, 0},
		{"a damaged count", false, 4, math.MaxUint64, 0, maxNewDisturbances},
	} {
		if step.restart {
			h.save(h.now)
			h.restart()
			h.settle()
		}
		h.AddDisturbances(key(step.agent), []*gridv1.DisturbanceCount{
			{Kind: "noisy", Total: 50}, {Kind: "late", Total: step.total, Acknowledged: step.acknowledged}, {Kind: "late", Total: 70},
		}, h.now)
		if got := h.gauges()["late 7d"]; got != want {
			t.Errorf("%s: %v in the same hour, want %v", step.name, got, want)
		}
		h.now, want = h.now.Add(time.Hour), want+step.added
		if got := h.gauges(); got["late 7d"] != want || got["swapped 7d"] != 0 {
			t.Errorf("%s: %v late and %v swapped, want %v and 0", step.name, got["late 7d"], got["swapped 7d"], want)
		}
	}
	var file bytes.Buffer
	if err := h.CopyTo(&file); err != nil {
		t.Fatal(err)
	}
	if agent := key(1); bytes.Contains(file.Bytes(), agent[:]) {
		t.Error("the file names a PC")
	}
}

func TestMeasuredKindsAreKnownAndDistinct(t *testing.T) {
	got := MeasuredKinds([]*gridv1.DisturbanceCount{{Kind: "stalled"}, {Kind: "noisy"}, {Kind: "late"}, {Kind: "late"}})
	if want := []string{"late", "stalled"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
