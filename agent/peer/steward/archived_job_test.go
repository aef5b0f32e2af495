package steward

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// archivedShard replaces the bench's store by one with an archive, and returns a shard in it that the bench stewards.
func (b *bench) archivedShard() jobs.ShardID {
	store, err := records.Open(records.Options{
		Path: filepath.Join(b.t.TempDir(), "records.db"), Root: b.coordinator.Root, Self: b.o.Self, Members: b.members, Log: b.log,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(b.closeStore)
	b.store, b.o.Store = store, store
	id := b.jobOf(true).ID
	tally, err := records.SignTally(&gridv1.Tally{Job: id[:], Archived: time.Now().Unix(), Shards: []*gridv1.ShardTally{{}}}, b.coordinator)
	if err != nil {
		b.t.Fatal(err)
	}
	b.add(false, b.offer(record.TypeCancel, (&record.Cancel{Job: id}).Encode(), b.submitter), tally)
	return jobs.ShardID{Job: id}
}

func (b *bench) closeStore() {
	if err := b.store.Close(); err != nil {
		b.t.Error(err)
	}
}

func TestAnArchivedJobIsNotLoadedUnderTheLock(t *testing.T) {
	b := newBench(t)
	shard := b.archivedShard()
	reply := b.ask(1, shard, 1, &gridv1.Run{Count: 1})
	if len(reply.GetDrop()) != 1 || len(reply.GetLend()) > 0 || reply.GetOpen() > 0 || len(b.shards) > 0 {
		t.Errorf("reply %v, with %d lenders", reply, len(b.shards))
	}
	if err := b.withLedger(shard, func(*ledger.Ledger) {}); jobs.KindOf(err) != jobs.Unavailable {
		t.Errorf("the ledger was not refused: %v", err)
	}
}

func TestAReadErrorReachesTheStewardsCaller(t *testing.T) {
	b := newBench(t)
	shard := records.ShardToProto(b.archivedShard())
	b.closeStore()
	if _, err := b.Local(&gridv1.ExchangeRequest{Shard: shard, Slots: 1}); !errors.Is(err, records.ErrRead) {
		t.Errorf("exchange: %v", err)
	}
	if _, err := b.Summary(b.as(b.coordinator), &gridv1.SummaryRequest{Shard: shard}); !errors.Is(err, records.ErrRead) {
		t.Errorf("summary: %v", err)
	}
}
