package heapgrowth

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

func TestPercentFallsAsTheHeapGrows(t *testing.T) {
	for live, want := range map[uint64]int{0: 100, headroom: 100, 2 * headroom: 50, 5 * headroom: 20, 1 << 40: 20} {
		if got := percentFor(live); got != want {
			t.Errorf("%d live bytes: got %d %%, want %d", live, got, want)
		}
	}
}

// collectUntil never returns if the percentage is not reached, and the test then times out.
func collectUntil(percent uint64) {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for metrics.Read(sample); sample[0].Value.Uint64() != percent; metrics.Read(sample) {
		runtime.GC()
	}
}

func TestLimitFollowsTheLiveHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	Limit()
	large := make([]byte, 6*headroom)
	collectUntil(minPercent)
	runtime.KeepAlive(large)
	collectUntil(maxPercent)
}

func TestUnusedMemoryIsReleased(t *testing.T) {
	runtime.KeepAlive(make([]byte, 8*maxUnused))
	runtime.GC()
	if releaseUnused(); unusedBytes() > maxUnused {
		t.Errorf("%d unused bytes are still resident", unusedBytes())
	}
}
