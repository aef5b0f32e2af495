package worker

import (
	"math"
	"slices"
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// stepsOf returns the steps of a job on a machine with eight slots and 32,000 MiB. The arguments are in MiB.
func stepsOf(offer, ceiling uint64) memorySteps {
	w, j := &Worker{o: Options{Slots: 8, Memory: 32000 << 20}}, &job{}
	w.offers.capacity = schedule.Resources{Slots: 8, Memory: offer << 20}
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
		var learned learnedMemory
		var got []uint64
		steps := stepsOf(c.offer, c.ceiling)
		for range 10 {
			got = append(got, learned.limit(steps)>>20)
			learned.outgrew(learned.limit(steps), steps)
		}
		learned.outgrew(math.MaxUint64, steps) // A steward may send any number.
		if got = slices.Compact(append(got, learned.limit(steps)>>20)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, expected %v", name, got, c.want)
		}
	}
}

func TestMemoryShrinksAfterSmallUnits(t *testing.T) {
	for name, c := range map[string]struct {
		offer, ranWith uint64
		peaks          []uint64
		want           uint64
	}{
		"four small units":        {8192, 4096, []uint64{100, 100, 100, 100}, 1024},
		"the largest one decides": {8192, 4096, []uint64{100, 1000, 100, 100}, 2048},
		"a large one in between":  {8192, 4096, []uint64{100, 100, 3000, 100, 100}, 4096},
		"unknown peaks":           {8192, 4096, []uint64{0, 0, 0, 0}, 4096},
		"earlier units":           {8192, 1024, []uint64{100, 100, 100, 100}, 4096},
		"no slot is empty":        {32768, 4096, []uint64{100, 100, 100, 100}, 4096},
	} {
		learned, steps := learnedMemory{bytes: 4 << 30}, stepsOf(c.offer, 65536)
		for _, peak := range c.peaks {
			learned.succeeded(c.ranWith<<20, peak<<20, steps)
		}
		if got := learned.limit(steps) >> 20; got != c.want {
			t.Errorf("%s: got %d MiB, expected %d", name, got, c.want)
		}
	}
}

func TestRanOutOfMemory(t *testing.T) {
	java := "java.lang.OutOfMemoryError: Java heap space\n" + strings.Repeat("\tat Main.main(Main.java:3)\n", 500)
	for _, c := range []struct {
		kind   jobs.FailureKind
		stderr string
		want   bool
	}{{jobs.FailureMemory, "", true}, {jobs.FailureExit, java, true}, {jobs.FailureExit, "no such file", false}, {0, java, false}} {
		r := executor.Result{Failure: jobs.Failure{Kind: c.kind}, Outcome: record.Outcome{Stderr: []byte(c.stderr)}}
		if got, err := ranOutOfMemory(&r); got != c.want || err != nil {
			t.Errorf("%v, %.30q: got %v, %v", c.kind, c.stderr, got, err)
		}
	}
}
