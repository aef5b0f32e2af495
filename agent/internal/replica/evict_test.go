package replica

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/blobs"
)

// No other agent has these replicas, so every peer is asked about each.
func TestHungPeerIsSkippedAfterTwoTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t, 5)
		full := p.agents[p.members[0].ID]
		p.agents[p.members[1].ID].hangs = true
		for i := 0; len(full.List()) < 10; i++ {
			if b := p.blob(i); !slices.Contains(p.ranked(b)[:3], full) {
				must(t, full.store(blobs.Claim{Job: liveJob, Kind: blobs.Pack}, b))
			}
		}
		full.SetQuota(1)
		began := time.Now()
		full.janitor().Evict(t.Context(), math.MaxInt64)
		if took := time.Since(began); took < 2*confirmTimeout || took >= 3*confirmTimeout || len(full.List()) != 10 {
			t.Errorf("eviction took %v and left %d of 10 last copies", took, len(full.List()))
		}
	})
}
