package replica

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// growingShard is the records of a job with one shard. A report has the ID of its pack.
type growingShard struct {
	fakeRecords
	fakeJobs
	pool     *fakePool
	added    []jobs.Digest
	examined map[jobs.Digest]bool // packs that the policy was asked about
}

func (*growingShard) OwnShards() []jobs.ShardID      { return []jobs.ShardID{{Job: liveJob}} }
func (*growingShard) Lately(time.Time) []peer.Member { return nil }

func (*growingShard) RunnableJobs() []records.Job {
	return []records.Job{{ID: liveJob, Manifest: &manifest.Manifest{Units: 1, Bundle: 1}}}
}

func (g *growingShard) Since(_ records.Scope, c records.Cursor) (ids []jobs.Digest, _ records.Cursor) {
	ids, g.added = g.added, nil
	return ids, c
}

func (g *growingShard) Holders(id jobs.Digest) (*record.Report, []jobs.AgentID, bool, error) {
	pack := jobs.Blob{Digest: id, Size: int64(len(g.pool.content[id]))}
	holders := g.pool.holders(liveJob, pack)
	return &record.Report{Pack: pack, Author: holders[0], Hour: record.HourOf(time.Now())}, holders, true, nil
}

func (g *growingShard) Fetched(_ jobs.JobID, pack jobs.Digest) bool {
	g.examined[pack] = true
	return false
}

func TestQuickRoundExaminesOnlyNewPacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const packs = 10
		p := newPool(t, 4)
		shard := &growingShard{pool: p, examined: map[jobs.Digest]bool{}}
		r := p.agents[peer.Stewards(jobs.ShardID{Job: liveJob}, p.members)[0].ID].repairer()
		boots := maps.Clone(r.pool.boots)
		r.Records, r.Policy.Jobs, r.IsDraining = shard, shard, func() bool { return false }
		r.Boots = func() map[jobs.AgentID]uint64 { return maps.Clone(boots) }
		for i := range packs {
			b := p.blob(i)
			for _, holder := range p.ranked(b)[:2] {
				must(t, holder.store(blobs.Claim{Job: liveJob, Kind: blobs.Pack}, b))
			}
			shard.added = append(shard.added, b.Digest)
			clear(shard.examined)
			r.quickRound(t.Context())
			if copies := len(p.holders(liveJob, b)); copies != peer.Copies || len(shard.examined) > 2 { // the new pack, and the last repair
				t.Errorf("round %d examined %d packs, and left %d copies of the new one", i, len(shard.examined), copies)
			}
		}
		boots[p.members[0].ID]++
		if r.quickRound(t.Context()); len(shard.examined) != packs {
			t.Errorf("after a holder's restart, %d packs were examined", len(shard.examined))
		}
	})
}
