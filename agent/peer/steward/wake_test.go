package steward

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// watched runs Watch for as long as a test goes on.
func (b *bench) watched() {
	ctx, cancel := context.WithCancel(b.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.Watch(ctx, func() {})
	}()
	b.t.Cleanup(func() {
		cancel()
		<-done
	})
}

// Others are woken for what a silent agent had, though nobody speaks of the shard any more, and again while it waits: who was
// woken first may have had no slot free. Once it is lent nobody is.
func TestSilentLesseeWakesOthers(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		b.only(0)
		shard := shardOf(b.job(true, 1, 1), 0)
		b.watched()
		b.ask(1, shard, 1)
		time.Sleep(DefaultTTL - time.Second)
		if n := b.wakings(); n > 0 {
			t.Fatalf("others are woken %d times for what is lent", n)
		}
		time.Sleep(2 * beatEvery)
		if n := b.wakings(); n != 1 {
			t.Errorf("others are woken %d times when the lease has ended", n)
		}
		time.Sleep(10 * time.Minute)
		if n, most := b.wakings(), int(10*time.Minute/DefaultPeriod); n < most/2 || n > most {
			t.Errorf("others are woken %d times in ten minutes, expected about %d", n, most)
		}
		if r := b.ask(2, shard, 1); count(r.GetLend()) != 1 {
			t.Fatalf("it is not lent: %v", r)
		}
		time.Sleep(DefaultPeriod)
		b.ask(2, shard, 0, &gridv1.Run{Count: 1})
		time.Sleep(DefaultPeriod)
		if n := b.wakings(); n > 0 {
			t.Errorf("others are woken %d times for what is lent again", n)
		}
	})
}

// Who becomes the first steward of a shard, since the one before is gone, listens, and wakes others for what nobody holds.
func TestStewardIsGoneWithItsUnits(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		woken := map[jobs.JobID]int{}
		b.o.Wake = func(_ []jobs.AgentID, job jobs.JobID) {
			b.mu.Lock()
			defer b.mu.Unlock()
			woken[job]++
		}
		times := func(shard jobs.ShardID) int {
			synctest.Wait()
			b.mu.Lock()
			defer b.mu.Unlock()
			return woken[shard.Job]
		}
		next := func() jobs.ShardID { // a shard of agent 1, and then of this one
			for {
				shard := shardOf(b.job(false, 1, 1), 0)
				if s := peer.Stewards(shard, b.members()); s[0].ID == b.agents[1].ID() && s[1].ID == b.o.Self {
					return shard
				}
			}
		}
		lost, held := next(), next()
		b.watched()
		time.Sleep(5 * time.Minute)
		if n := times(lost); n > 0 {
			t.Fatalf("others are woken %d times for another steward's shard", n)
		}
		b.only(0, 2, 3)
		for range 4 {
			time.Sleep(DefaultPeriod)
			b.ask(2, held, 0, &gridv1.Run{Count: 1})
		}
		if times(lost) == 0 || times(held) > 0 {
			t.Errorf("others are woken %d times for a unit that is lost, and %d times for one that runs", times(lost), times(held))
		}
	})
}

func TestWakeUpGrowsWithTheWork(t *testing.T) {
	var pool []peer.Member // 100 PCs offer two cores each, and 100 seem to offer none
	for n := range 200 {
		pool = append(pool, peer.Member{ID: agent(n), Role: peer.Agent, Class: peer.Office, Cores: 2 * (n % 2)})
	}
	pool = append(pool,
		peer.Member{ID: agent(200), Role: peer.Agent, Class: peer.AlwaysOn},
		peer.Member{ID: agent(201), Role: peer.Agent, Class: peer.Office, Draining: true},
		peer.Member{ID: agent(202), Role: peer.Coordinator, Cores: 2})
	for _, c := range []struct {
		cores            uint64
		offering, others int
	}{{1, minWake, 0}, {60, 60, 0}, {110, 100, 20}, {10_000, 100, 100}} {
		var woken []jobs.AgentID
		s := &Steward{o: Options{Wake: func(agents []jobs.AgentID, _ jobs.JobID) { woken = agents }}}
		s.wakeAgents(jobs.JobID{}, pool, c.cores)
		offering := 0
		for _, m := range pool {
			if m.Cores > 0 && slices.Contains(woken, m.ID) {
				offering++
			}
		}
		if others := len(woken) - offering; offering != c.offering || others != c.others {
			t.Errorf("%+v: woke %d agents that offer cores, and %d others", c, offering, others)
		}
	}
}
