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
		ask.NetworkRate = c.limit
		if lend, _ := b.send(ask); (len(lend) == 1) != c.want {
			t.Errorf("%s: %+v", name, lend)
		}
	}
}

func TestTransfersExtendALeaseWithinLimits(t *testing.T) {
	for name, c := range map[string]struct {
		bytes            uint64
		lasts, extension time.Duration
	}{
		"none":             {0, time.Hour, 0},
		"by their time":    {64 << 20, time.Minute, time.Minute},
		"by their size":    {16 << 20, 24 * time.Hour, 6144 * time.Second},
		"a lessee's claim": {math.MaxUint64, 24 * time.Hour, maxTransferTime},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTable(t, 1, 1)
			b.m.Copies = manifest.NoCopies
			b.lends(1, 1, nil, 0)
			began := b.now
			heartbeats := func(until time.Duration) {
				for b.now.Sub(began) < until {
					ask := Ask{Agent: agent(1), Held: runs(0)}
					if b.after(2 * time.Second); b.now.Sub(began) <= c.lasts {
						ask.TransferBytes = c.bytes
					}
					b.send(ask)
				}
			}
			limit := 2*b.m.Timeout + leaseMargin + c.extension
			heartbeats(limit)
			b.lends(2, 1, nil)
			heartbeats(limit + time.Second)
			b.lends(2, 1, nil, 0)
		})
	}
}
