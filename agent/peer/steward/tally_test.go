package steward

import (
	"path/filepath"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func (b *bench) askForCount(who *identity.Identity, shard jobs.ShardID) *gridv1.SummaryReply {
	b.t.Helper()
	reply, err := b.Summary(b.as(who), &gridv1.SummaryRequest{Shard: records.ShardToProto(shard), Count: true})
	if err != nil {
		b.t.Fatal(err)
	}
	return reply
}

// usePeerStore replaces the steward, because the bench's own store is a reader's and takes no tallies.
func (b *bench) usePeerStore() {
	b.t.Helper()
	o := b.o
	store, err := records.Open(records.Options{
		Path: filepath.Join(b.t.TempDir(), "records.db"), Root: b.coordinator.Root, Self: o.Self, Members: b.members, Log: o.Log,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	o.Store = store
	b.store, b.Steward = store, New(o)
	b.t.Cleanup(func() {
		b.Close()
		if err := store.Close(); err != nil {
			b.t.Error(err)
		}
	})
}

// archivedJob returns a job of two shards, of which the first has two reports and the second one. All four agents are keepers.
func (b *bench) archivedJob(end string) records.Job {
	b.t.Helper()
	b.usePeerStore()
	j := b.job(true, manifest.ShardBundles+5, 1)
	b.add(false, b.offer(end, (&record.Cancel{Job: j.ID}).Encode(), b.submitter)) // A seal has the same encoding.
	b.report(1, j, false, 0, 1)
	b.report(2, j, false, 1)
	b.report(1, j, false, manifest.ShardBundles)
	tally := &gridv1.Tally{Job: j.ID[:], Archived: j.Manifest.Created.Unix()}
	for n := range j.Manifest.Shards() {
		count := b.askForCount(b.coordinator, shardOf(j, n)).GetCount()
		for _, agent := range b.agents {
			id := agent.ID()
			count.Keepers = append(count.Keepers, id[:])
		}
		tally.Shards = append(tally.Shards, count)
	}
	offer, err := records.SignTally(tally, b.coordinator)
	if err != nil {
		b.t.Fatal(err)
	}
	b.add(false, offer)
	return j
}

func TestEachArchivedShardHasItsOwnSummary(t *testing.T) {
	for _, end := range []string{record.TypeSeal, record.TypeCancel} {
		inBench(t, func(t *testing.T, b *bench) {
			j := b.archivedJob(end)
			for n, want := range []struct{ units, useful, cpu uint64 }{{manifest.ShardBundles, 2e6, 3e6}, {5, 1e6, 1e6}} {
				r := b.askForCount(b.submitter, shardOf(j, uint32(n))) // Only the coordinator gets a count.
				if r.GetSealed()+r.GetDead() != want.units || (r.GetDead() > 0) != (end == record.TypeCancel) || r.GetOpen() > 0 || r.GetCount() != nil ||
					r.GetUsefulCpuUs() != want.useful || r.GetCpuUs() != want.cpu || len(r.GetKeepers()) != 4 || r.GetStewards() != peer.Copies {
					t.Errorf("%s, shard %d: %v", end, n, r)
				}
			}
		})
	}
}

func TestLateReportChangesTheCountButNotTheSummary(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		j := b.archivedJob(record.TypeCancel)
		b.report(3, j, false, manifest.ShardBundles+1)
		if c := b.askForCount(b.coordinator, shardOf(j, 1)).GetCount(); c.GetReports() != 2 || len(c.GetAuthorChecksums()) != 2 || c.GetCpuUs() != 2e6 {
			t.Errorf("count: %v", c)
		}
		if r := b.askForCount(b.submitter, shardOf(j, 1)); r.GetCpuUs() != 1e6 {
			t.Errorf("summary: %v", r)
		}
	})
}
