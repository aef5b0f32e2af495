package worker

import (
	"math"
	"slices"
	"testing"

	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs/manifest"
)

// stepsOf returns the steps of a job on a machine with eight slots and 32,000 MiB. The arguments are in MiB.
func stepsOf(offer, ceiling uint64) memorySteps {
	w, j := &Worker{o: Options{Slots: 8, Memory: 32000 << 20}}, &job{}
	w.allotments.capacity = schedule.Resources{Slots: 8, Memory: offer << 20}
	j.Manifest = &manifest.Manifest{Runtime: manifest.RuntimeNative, Memory: 1 << 30, MemoryCeiling: ceiling << 20}
	return w.memorySteps(j)
}

func TestMemoryGrowsInSteps(t *testing.T) {
	for name, c := range map[string]struct {
		offer, ceiling uint64
		want           []uint64
	}{
		"a PC of nearly 16 GiB": {7900, 65536, []uint64{1024, 1975, 3950, 7900}},
		"the grid's maximum":    {8192, 3000, []uint64{1024, 2048, 3000}},
		"a small offer":         {900, 65536, []uint64{1024}},
		"a server":              {0, 65536, []uint64{1024, 3000, 6000, 12000, 24000}},
		"a stated limit":        {8192, 0, []uint64{1024}},
	} {
		steps := stepsOf(c.offer, c.ceiling)
		var got []uint64
		for limit := uint64(leastExpressMemory); len(got) < 10; got = append(got, limit>>20) {
			limit = steps.after(limit)
		}
		got = append(got, steps.after(math.MaxUint64)>>20) // A steward may send any number.
		if got = slices.Compact(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, expected %v", name, got, c.want)
		}
	}
}

// In a history, s is a small unit that succeeded, L a large one that did, and k a unit that was killed and needs as much as L.
func TestLearnedMemory(t *testing.T) {
	for _, c := range []struct {
		history     string
		offer, want uint64
	}{
		{"", 7900, 1975}, // adopted from agents that offer 8192 MiB
		{"k", 8192, 4096},
		{"L", 8192, 4096},
		{"ks", 8192, 1024},
		{"sssk", 8192, 1024},
		{"sssk", 32768, 4096}, // No slot stays empty.
		{"sLsk", 8192, 4096},
		{"LLssssss", 8192, 4096},
		{"LLsssssss", 8192, 1024},
	} {
		learned := learnedMemory{adopted: 2 << 30}
		for i, kind := range c.history {
			m := unitMemory{unit: uint64(i), limit: 4 << 30, succeeded: kind != 'k'}
			if kind == 's' {
				m.limit = 1 << 30
			}
			learned.record(m)
			learned.record(m) // A unit counts once, however often it runs.
		}
		if got := learned.limit(stepsOf(c.offer, 65536)) >> 20; got != c.want {
			t.Errorf("%+v: got %d MiB", c, got)
		}
	}
}
