package steward

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// jobAsBackup returns a job whose first steward is agent 2, and whose backup is the steward under test.
func (b *bench) jobAsBackup() (records.Job, jobs.ShardID) {
	b.t.Helper()
	b.only(0, 2)
	j := b.job(false, 10, 1)
	for peer.Stewards(shardOf(j, 0), b.members())[0].ID != b.agents[2].ID() {
		j = b.job(false, 10, 1)
	}
	return j, shardOf(j, 0)
}

// In each case the steward starts as a backup. A step is a source with a checkpoint's sequence, or an event.
func TestCheckpointOrderAfterATakeover(t *testing.T) {
	for name, c := range map[string]struct {
		steps string
		want  []uint64
	}{
		"the first steward is not declared dead yet": {"aside:1 sync:7", []uint64{7, 1}},
		"the old checkpoint arrives last":            {"sync:7 aside:1", []uint64{7, 1}},
		"the old checkpoint is announced again":      {"aside:1 sync:7 aside:1", []uint64{7, 1}},
		"a sync follows the promotion":               {"aside:1 promote sync:7", []uint64{7, 1}},
		"another steward passes a checkpoint on":     {"aside:1 promote relay:7", []uint64{7, 1}},
		"a stale sync follows a sleep":               {"aside:7 suspend sync:1", []uint64{7, 1}},
		"this steward leased the unit long ago":      {"lessee:1 aside:2 promote sync:7", []uint64{7, 2}},
		"a former lessee returns":                    {"aside:7 promote lessee:2", []uint64{7, 2}},
		"an author confirms a synced checkpoint":     {"sync:7 aside:7 promote lessee:2", []uint64{7, 2}},
		"a forged sync follows a lessee":             {"lessee:2 sync:8 sync:9", []uint64{2}},
		"a forged sync precedes a lessee":            {"promote sync:8 sync:9 lessee:2", []uint64{2}},
		"a forged sync follows a takeover":           {"aside:1 promote lessee:2 sync:8 sync:9", []uint64{2, 1}},
		"a former lessee returns after a sync":       {"aside:7 promote sync:8 sync:9 lessee:2", []uint64{9, 8}},
		"a former lessee returns after a relay":      {"aside:7 promote relay:8 relay:9 lessee:2", []uint64{9, 8}},
		"the runner has not noticed the takeover":    {"aside:6 promote aside:7 aside:8 lessee:2", []uint64{8, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			inBench(t, func(t *testing.T, b *bench) {
				j, shard := b.jobAsBackup()
				actions := map[string]func(){"promote": func() { b.only(0) }, "suspend": b.Suspend}
				for sequence := uint64(1); sequence <= 9; sequence++ {
					suffix := ":" + strconv.FormatUint(sequence, 10)
					ofLessee, ofOther := b.note(b.agents[1], j, 0, sequence), b.note(b.agents[3], j, 0, sequence)
					actions["lessee"+suffix] = func() { b.bring(1, shard, &gridv1.ExchangeRequest{Held: holds(0)}, ofLessee) }
					actions["aside"+suffix] = func() { b.bring(3, shard, &gridv1.ExchangeRequest{Aside: true}, ofOther) }
					actions["relay"+suffix] = func() { b.bring(2, shard, &gridv1.ExchangeRequest{Aside: true}, ofOther) }
					actions["sync"+suffix] = func() { b.adoptNotes(shard, b.agents[2].ID(), []*gridv1.Record{ofOther}) }
				}
				for step := range strings.FieldsSeq(c.steps) {
					actions[step]()
				}
				b.Lost(b.agents[1].ID())
				b.ask(3, shard, 0)
				time.Sleep(2 * DefaultPeriod)
				if reply := b.ask(3, shard, 1); !slices.Equal(given(t, reply), c.want) {
					t.Errorf("leased %v with checkpoints %v, want %v", reply.GetLend(), given(t, reply), c.want)
				}
			})
		})
	}
}

func TestP11ForgedReferencesDoNotDisplaceThoseOfARetry(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		j, shard := b.jobAsBackup()
		reference := func(attempt uint32, sequence uint64) *note {
			n, err := records.ReadNote(b.note(b.agents[1], j, 0, sequence, func(c *record.Checkpoint) { c.Attempt = attempt }))
			if err != nil {
				t.Fatal(err)
			}
			return &note{Note: n, shard: shard}
		}
		for _, lesseeFirst := range []bool{true, false} {
			book, aside, ofLessee := newNotebook(), reference(0, 1), reference(1, 2)
			ofLessee.lessee = true
			if lesseeFirst {
				book.add(ofLessee)
			}
			book.add(aside)
			book.markBackup(shard, aside.Note)
			book.add(reference(1, 8))
			book.add(reference(1, 9))
			if !lesseeFirst {
				book.add(ofLessee)
			}
			if best := book.units[shard][0][0]; best != ofLessee {
				t.Errorf("lesseeFirst=%v: the best checkpoint is %d, want 2", lesseeFirst, best.Sequence)
			}
		}
	})
}

// The first steward may run a retry itself. If it crashes, only the backup has the references.
func TestBackupTakesCheckpointsOfARetryOnlyFromTheFirstSteward(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		j, shard := b.jobAsBackup()
		b.report(1, j, false, 8)
		b.report(2, j, false, 9)
		b.report(1, j, true, 0)
		retry := func(c *record.Checkpoint) { c.Attempt = 1 }
		b.bring(2, shard, &gridv1.ExchangeRequest{Aside: true}, b.note(b.agents[2], j, 0, 1, retry))
		b.bring(3, shard, &gridv1.ExchangeRequest{Aside: true}, b.note(b.agents[3], j, 0, 9, retry))
		b.only(0)
		b.ask(1, shard, 0)
		time.Sleep(2 * DefaultPeriod)
		if reply := b.ask(3, shard, 10); !slices.Equal(given(t, reply), []uint64{1}) {
			t.Errorf("leased %v with the checkpoints %v", reply.GetLend(), given(t, reply))
		}
	})
}

// After a takeover, the failure before a retry may be excused, so that the next run has a lower attempt number.
func TestCheckpointsOfARetryFromTheFirstStewardDoNotDisplaceThoseOfALaterRun(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		j, shard := b.jobAsBackup()
		b.report(3, j, false, 9)
		b.report(1, j, true, 0)
		retry := func(c *record.Checkpoint) { c.Attempt = 1 }
		older, newer := b.note(b.agents[2], j, 0, 7, retry), b.note(b.agents[2], j, 0, 8, retry)
		for range 2 { // References are sent again every minute.
			b.bring(2, shard, &gridv1.ExchangeRequest{Aside: true}, older, newer)
		}
		b.only(0)
		b.ask(3, shard, 0)
		time.Sleep(2 * DefaultPeriod)
		leased := b.ask(3, shard, 1).GetLend()
		if len(leased) != 1 || leased[0].GetFirst() != 0 || leased[0].GetAttempt() != 0 {
			t.Fatalf("leased %v", leased)
		}
		b.bring(3, shard, &gridv1.ExchangeRequest{Held: leased}, b.note(b.agents[3], j, 0, 1))
		b.ask(3, shard, 0)
		if reply := b.ask(3, shard, 1); !slices.Equal(given(t, reply), []uint64{1}) {
			t.Errorf("leased %v with the checkpoints %v", reply.GetLend(), given(t, reply))
		}
	})
}
