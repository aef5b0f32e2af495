package steward

import (
	"math"
	"testing"
	"time"

	"idlegrid/jobs/manifest"
)

// transferFor has agent 1 keep its lease on bundle 0 for a while. It reports its pending bytes only at first.
func (b *table) transferFor(d time.Duration, bytes uint64) {
	b.send(Ask{Agent: agent(1), Held: runs(0), TransferBytes: bytes})
	b.holdFor(d, 1)
}

func TestCopyWaitsForTransfersThatItWouldNeedToo(t *testing.T) {
	for name, c := range map[string]struct {
		age          time.Duration
		bytes, limit uint64
		want         bool
	}{
		"an equally slow agent":   {5 * time.Minute, 2 << 20, 64 << 10, false},
		"the same, but too late":  {6 * time.Minute, 2 << 20, 64 << 10, true},
		"an agent with fast link": {80 * time.Second, 2 << 20, 8 << 20, true},
		"an agent without limit":  {80 * time.Second, 1 << 30, 0, true},
		"a lessee that lies":      {18 * time.Minute, math.MaxUint64, 8 << 20, true},
	} {
		b := newTable(t, 1, 1)
		b.m.Timeout = time.Hour
		b.lends(1, 1, nil, 0)
		b.transferFor(c.age, c.bytes)
		ask := idle(2)
		ask.NetworkLimit = c.limit
		if lend, _ := b.send(ask); (len(lend) == 1) != c.want {
			t.Errorf("%s: %+v", name, lend)
		}
	}
}

func TestTransfersExtendALeaseWithinALimit(t *testing.T) {
	for bytes, extension := range map[uint64]time.Duration{0: 0, 16 << 20: 6144 * time.Second, math.MaxUint64: maxTransferTime} {
		b := newTable(t, 1, 1)
		b.m.Copies = manifest.NoCopies
		b.lends(1, 1, nil, 0)
		b.transferFor(2*b.m.Timeout+leaseMargin+extension, bytes)
		b.lends(2, 1, nil)
		b.holdFor(2*time.Second, 1)
		b.lends(2, 1, nil, 0)
	}
}
