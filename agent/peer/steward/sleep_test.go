package steward

import (
	"context"
	"testing"
	"time"

	"idlegrid/jobs/record"
)

// P5: a steward whose machine slept lends nothing before it has listened anew, whoever notices first; in that time it
// hears of what was cancelled meanwhile.
func TestP5StewardThatSlept(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		b.only(0)
		j := b.job(true, 100, 1)
		shard := shardOf(j, 0)
		ctx, cancel := context.WithCancel(t.Context())
		woken, done := 0, make(chan struct{})
		go func() {
			defer close(done)
			b.Watch(ctx, func() { woken++ })
		}()
		for range 30 { // an agent that is awake is asked now and then
			time.Sleep(2 * beatEvery)
			if r := b.ask(1, shard, 1); count(r.GetLend()) != 1 {
				t.Fatalf("an agent that is awake lends %v", r)
			}
		}
		cancel()
		<-done
		if woken > 0 {
			t.Errorf("it was taken for asleep %d times", woken)
		}
		time.Sleep(10 * time.Minute) // nothing looks
		if r := b.ask(1, shard, 1); len(r.GetLend()) > 0 || !r.GetNotSteward() {
			t.Errorf("right after the machine woke: %v", r)
		}
		if !b.looked(time.Now()) || b.looked(time.Now()) {
			t.Error("that it slept is not told once")
		}
		if r := b.ask(1, shard, 1); len(r.GetLend()) > 0 || r.GetAgainMs() == 0 || r.GetOpen() == 0 {
			t.Errorf("it does not listen first: %v", r)
		}
		b.add(false, b.offer(record.TypeCancel, (&record.Cancel{Job: j.ID}).Encode(), b.submitter))
		time.Sleep(DefaultPeriod)
		if r := b.ask(1, shard, 1); len(r.GetLend()) > 0 {
			t.Errorf("of a job that was cancelled meanwhile: %v", r)
		}
		time.Sleep(10 * time.Minute)
		if !b.looked(time.Now()) {
			t.Error("the look does not notice")
		}
		if !b.looked(time.Now().Add(-time.Hour)) {
			t.Error("a sleep may hide behind a clock that was set back")
		}
	})
}

// P5: an agent that has not heard what it missed sends all who ask to the next steward, its own worker too.
func TestP5StewardThatIsBehind(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		b.only(0)
		shard := shardOf(b.job(true, 100, 1), 0)
		b.unaware.Store(true)
		for agent := range 2 {
			if r := b.ask(agent, shard, 1); len(r.GetLend()) > 0 || !r.GetNotSteward() {
				t.Errorf("agent %d is told %v", agent, r)
			}
		}
		b.unaware.Store(false)
		if r := b.ask(1, shard, 1); count(r.GetLend()) != 1 {
			t.Errorf("when it has heard: %v", r)
		}
	})
}

// TestClockSetBack: a steward whose machine's clock was set back does not take a job for one that was just handed over, of
// which nothing can be lent yet: others would be lent what runs.
func TestClockSetBack(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		j := b.job(true, 100, 1)
		job, err := b.o.Store.Job(j.ID)
		if err != nil {
			t.Fatal(err)
		}
		for by, waits := range map[time.Duration]bool{0: false, time.Hour: true} {
			clear(b.shards)
			now := time.Now().Add(-by)
			if wait := b.lender(job, place{shard: shardOf(j, 0)}, now).opensIn(now); (wait > 0) != waits {
				t.Errorf("set back by %s it lends after %s", by, wait)
			}
		}
	})
}

// TestFirstStewardDiesEarly: who takes over a job that was handed over a few seconds ago, and of which something is reported
// already, hears first what the steward before it has lent.
func TestFirstStewardDiesEarly(t *testing.T) {
	inBench(t, func(t *testing.T, b *bench) {
		b.only(0)
		j := b.job(true, 100, 1)
		b.report(1, j, false, 0)
		if r := b.ask(1, shardOf(j, 0), 1); len(r.GetLend()) > 0 || r.GetAgainMs() == 0 {
			t.Errorf("it lends at once: %v", r)
		}
	})
}
