package steward

import (
	"testing"
	"time"

	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

type fakeSleepers struct {
	noSleepers
	progress map[jobs.ShardID]wake.Progress
	needs    []wake.Need
}

func (f *fakeSleepers) Progress(shard jobs.ShardID) wake.Progress { return f.progress[shard] }
func (f *fakeSleepers) Wake(need wake.Need)                       { f.needs = append(f.needs, need) }

// watchFor does what Watch does for a while.
func (b *bench) watchFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(beatEvery) {
		b.looked(time.Now())
	}
}

func TestBundlesThatSleepersFinishedAreNotLeased(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		b.only(0)
		j, twin := b.job(true, 6, 1), b.job(true, 6, 1) // The twin's ledger stands for that of a sleeping steward.
		shard, sleepers := shardOf(j, 0), &fakeSleepers{progress: map[jobs.ShardID]wake.Progress{}}
		b.o.Sleepers = sleepers
		b.report(1, twin, false, 0, 1, 2, 4)
		if err := b.store.WithLedger(shardOf(twin, 0), func(led *ledger.Ledger) { sleepers.progress[shard] = wake.ProgressOf(led, time.Now()) }); err != nil {
			t.Fatal(err)
		}
		r := b.ask(1, shard, 6)
		if count(r.GetLend()) != 2 || r.GetLend()[0].GetFirst() != 3 || r.GetOpen() != 2 {
			t.Errorf("leased %v", r)
		}
		summary, err := b.summary(&gridv1.SummaryRequest{Shard: records.ShardToProto(shard)}, jobs.KeyID{})
		if open, accepted, _ := ShownCounts(summary); err != nil || summary.GetOpen() != 6 || open != 2 || accepted != 4 {
			t.Errorf("summary %v: %v", summary, err)
		}
		if b.watchFor(20 * time.Second); len(sleepers.needs) > 0 {
			t.Errorf("PCs are woken for finished units: %v", sleepers.needs)
		}
		clear(sleepers.progress) // The notice has expired.
		b.watchFor(beatEvery)
		if r := b.ask(2, shard, 6); count(r.GetLend()) != 4 {
			t.Errorf("without the notice: %v", r)
		}
	})
}

func TestSleepersAreWokenForUnitsThatWait(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		b.only(0)
		sleepers := &fakeSleepers{}
		b.o.Sleepers = sleepers
		j := b.job(true, 50, 1)
		b.ask(0, shardOf(j, 0), 2)
		if b.watchFor(awakeAgentsFirst); len(sleepers.needs) > 0 || !b.Needed() {
			t.Fatalf("before awake agents had their turn: %v", sleepers.needs)
		}
		b.watchFor(beatEvery)
		if len(sleepers.needs) != 1 {
			t.Fatalf("needs: %v", sleepers.needs)
		}
		if w := sleepers.needs[0].Work; w.Waiting != 48 || w.Running != 2 || w.UnitTime != 10*time.Second || len(w.Lessees) != 1 {
			t.Errorf("work: %+v", w)
		}
		b.unaware.Store(true)
		if b.watchFor(DefaultTTL); len(sleepers.needs) != 1 || b.Needed() {
			t.Errorf("a steward that is behind has %d needs; needed: %t", len(sleepers.needs), b.Needed())
		}
	})
}

func TestShownCountsBoundsAStewardsFigures(t *testing.T) {
	open, accepted, failed := ShownCounts(&gridv1.SummaryReply{Open: 3, Accepted: 1, Offline: 9, OfflineFailed: 1})
	if open != 0 || accepted != 3 || failed != 1 {
		t.Errorf("%d open, %d accepted, %d failed", open, accepted, failed)
	}
}

func TestWaitingUnitTime(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		measured time.Duration
		bundle   uint32
		ages     []time.Duration
		want     time.Duration
	}{
		"nothing runs":                   {s, 1, nil, s},
		"nothing has finished":           {0, 1, []time.Duration{s, 9 * s, s}, 9 * s},
		"short units are queued":         {s, 1, []time.Duration{10 * s, 10 * s}, s},
		"one unit hangs":                 {s, 1, []time.Duration{s, time.Hour, s}, s},
		"bundles of short units":         {s, 100, []time.Duration{90 * s}, s},
		"the first units exited at once": {s, 1, []time.Duration{90 * s, s, 80 * s}, 80 * s},
	} {
		b := newTable(t, 1000, c.bundle)
		b.send(Ask{Agent: agent(1), UnitTime: c.measured})
		if got := b.l.waitingUnitTime(c.ages); got != c.want {
			t.Errorf("%s: got %s, expected %s", name, got, c.want)
		}
	}
}
