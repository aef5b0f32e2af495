package replica

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// placedCopy is one claim on a blob at one agent.
type placedCopy struct {
	agent *fakeAgent
	claim blobs.Claim
	blob  jobs.Blob
}

func (c placedCopy) exists() bool { return c.agent.Holds(c.claim.Job, c.blob.Digest) }

// TestEvictionNeverRemovesWhatRepairWouldRestore scatters copies over a pool, lets all agents delete as much as they may at the
// same time, and then repairs. No needed blob may fall below two copies, and repair may not put a deleted replica back.
//
// In every other pool some agents stay full, so that others stand in for them. Those pools have no cached copies, because a cached
// copy can confirm a replica's eviction and then go itself. That costs one repair, and does not repeat.
func TestEvictionNeverRemovesWhatRepairWouldRestore(t *testing.T) {
	deletedNeeded, repaired := 0, 0
	for seed := range uint64(600) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			p := newPool(t, 1+random.IntN(7))
			someStayFull := seed%2 == 0
			copies := scatter(t, p, random, !someStayFull)
			before := map[placedCopy]int{}
			for _, c := range copies {
				before[c] = len(p.holders(c.claim.Job, c.blob))
			}
			deleteAllThatMayGo(t.Context(), p, random)
			var deleted []placedCopy
			for _, c := range copies {
				if isLive := c.claim.Job == liveJob || c.claim.Job == otherLiveJob; isLive && !c.exists() {
					deletedNeeded++
					if left := len(p.holders(c.claim.Job, c.blob)); left < 2 {
						t.Errorf("seed %d: eviction left %d of %d copies", seed, left, before[c])
					}
				}
				if !c.exists() && c.claim.Kind != blobs.Cached { // A cache entry may come back as a replica.
					deleted = append(deleted, c)
				}
			}
			for _, m := range p.members {
				if someStayFull && random.IntN(3) == 0 {
					p.agents[m.ID].SetQuota(1)
				}
			}
			for _, c := range copies {
				repaired += repairFully(t.Context(), p, c)
			}
			for _, c := range deleted {
				if c.exists() {
					t.Errorf("seed %d: repair restored a deleted copy of kind %d of job %d", seed, c.claim.Kind, c.claim.Job[0])
				}
			}
		})
	}
	if deletedNeeded < 100 || repaired < 100 {
		t.Errorf("the seeds test too little: %d copies of needed blobs were deleted, and %d added", deletedNeeded, repaired)
	}
}

// scatter stores a few blobs, each for one or two jobs, on random agents under random claims.
func scatter(t *testing.T, p *fakePool, random *rand.Rand, withCached bool) (copies []placedCopy) {
	all := []jobs.JobID{liveJob, liveJob, otherLiveJob, cancelledJob, sealedJob, expiredJob, fetchedJob}
	kinds := [][]blobs.Kind{{blobs.Input, blobs.Input}, {blobs.Pack, blobs.Pack, blobs.Own}}
	if withCached {
		kinds[0], kinds[1] = append(kinds[0], blobs.Cached), append(kinds[1], blobs.Cached)
	}
	for i := range 4 {
		b, kinds := p.blob(random.Int()), kinds[i%2]
		for range 1 + random.IntN(2) {
			job := all[random.IntN(len(all))]
			for _, m := range p.members {
				if random.IntN(3) > 0 {
					c := placedCopy{p.agents[m.ID], blobs.Claim{Job: job, Kind: kinds[random.IntN(len(kinds))]}, b}
					must(t, c.agent.store(c.claim, b))
					copies = append(copies, c)
				}
			}
		}
	}
	for _, m := range p.members {
		if random.IntN(4) == 0 {
			p.agents[m.ID].busy = []jobs.JobID{liveJob}
		}
	}
	return copies
}

// deleteAllThatMayGo has every agent drop its surplus replicas and evict without limit. Their calls overlap.
func deleteAllThatMayGo(ctx context.Context, p *fakePool, random *rand.Rand) {
	var work sync.WaitGroup
	for _, m := range p.members {
		a, delay := p.agents[m.ID], time.Duration(random.IntN(4000))*time.Microsecond
		j := a.janitor()
		work.Go(func() {
			time.Sleep(delay)
			for _, kept := range a.List() {
				e, _ := a.Entry(kept.Blob.Digest)
				j.dropSurplus(ctx, e)
			}
			a.SetQuota(1)
			j.Evict(ctx, math.MaxInt64)
			a.SetQuota(0)
		})
	}
	work.Wait()
}

// repairFully has a steward find and repair the blob of a copy, and returns how many replicas it added.
func repairFully(ctx context.Context, p *fakePool, c placedCopy) (added int) {
	r, shard := p.agents[p.members[0].ID].repairer(), jobs.ShardID{Job: c.claim.Job}
	r.shards[shard] = shardWith(setOf(c.claim.Job, blobs.Pack, c.blob), nil) // Packs are completed at any time of day.
	before := len(p.holders(c.claim.Job, c.blob))
	for range peer.Copies {
		r.surveyShard(ctx, shard, r.shards[shard])
		r.replicate(ctx, []jobs.ShardID{shard}, func(*blobState, census) bool { return true })
	}
	return len(p.holders(c.claim.Job, c.blob)) - before
}
