package steward

import (
	"context"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
)

// beatEvery is how often a steward looks whether its machine has slept, and who lends its shards: well within the time that
// a lender listens before it lends.
const beatEvery = 5 * time.Second

// takeOverEvery is how often a steward checks for shards without a lender while the pool is unchanged. It may have learned of
// new jobs since the last check.
const takeOverEvery = time.Minute

// watchState is what Watch remembers between its checks.
type watchState struct {
	tookOverAt time.Time // of the last check for shards without a lender; zero if the pool has changed since
	awakeAt    time.Time // of the last check, by the wall clock; zero before the first
	slept      bool      // the machine was suspended since then
}

// Watch notices, until ctx ends, that this machine has slept, and calls woke then, which must neither block nor call the
// steward. It also forgets the leases of shards that another steward lends now, takes over those that nobody lends any more,
// and wakes others for what waits.
func (s *Steward) Watch(ctx context.Context, woke func()) {
	ticks := time.Tick(beatEvery)
	for {
		s.look(time.Now(), woke)
		s.takeOver(time.Now())
		if !await.Next(ctx, ticks) {
			return
		}
	}
}

// look is Watch's look: it calls woke if the machine has slept since the last one, be it that an exchange was first to
// notice. That is done under the lock, so that no exchange comes between the end of slept and the begin of Options.Behind.
func (s *Steward) look(now time.Time, woke func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beat(now)
	if s.places.See(s.o.Members()) || s.watch.slept {
		s.watch.tookOverAt = time.Time{}
	}
	s.passOn(now)
	s.handOver(now)
	s.attendToSleepers(now)
	s.repeatWakes(now)
	s.surveyBusyAgents(now)
	if s.watch.slept {
		s.log.Info("this machine has slept: its leases are void, and it syncs before granting new ones")
		woke()
	}
	s.watch.awakeAt, s.watch.slept = now.Round(0), false
}

// handOver forgets lenders that nobody speaks to since another steward goes before this one: should the shard come back,
// that one has lent it meanwhile, which a new lender hears of before it lends. The others see who is gone. The caller
// holds the lock.
func (s *Steward) handOver(now time.Time) {
	for shard, l := range s.shards {
		stewards := s.places.Stewards(shard)
		l.sync.calls.forgetDeparted(stewards)
		silent := now.Sub(l.lastExchange) >= 2*s.o.Lease.Period // those who do not reach the other speak to this one, once a period
		if silent && len(stewards) > 0 && stewards[0].ID != s.o.Self {
			delete(s.shards, shard)
		}
	}
}

// takeOver listens for the leases of shards that this agent has become the first steward of: who lent them may be gone
// together with who ran their units, and then nobody speaks of them here.
func (s *Steward) takeOver(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.watch.tookOverAt.IsZero() && now.Sub(s.watch.tookOverAt) < takeOverEvery {
		return
	}
	s.watch.tookOverAt = now
	for _, job := range s.o.Store.RunnableJobs() {
		for n := range job.Manifest.Shards() {
			at := place{shard: jobs.ShardID{Job: job.ID, Shard: n}}
			if s.shards[at.shard] != nil {
				continue
			}
			if at.stewards = s.places.Stewards(at.shard); len(at.stewards) == 0 || at.stewards[0].ID != s.o.Self {
				continue
			}
			open := false
			err := s.withLedger(at.shard, func(led *ledger.Ledger) { _, open = led.NextOpen(0, now) })
			if err == nil && open {
				s.lender(job, at, now)
			}
		}
	}
}

// behind reports whether jobs may have ended of which this agent does not know. Any answer would let units start then, be
// it only those that its own worker held when the machine fell asleep (P5).
func (s *Steward) behind(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beat(now)
	return s.watch.slept || s.o.Behind()
}

// beat notices whether the machine has slept since Watch last looked, by the wall clock, since the other stands
// still meanwhile; one that was set back far may hide a sleep. Jobs may have ended and others may lend its shards by
// now: whoever has slept begins anew, as after a restart. Without Watch it does nothing. The caller holds the lock.
func (s *Steward) beat(now time.Time) {
	if s.watch.awakeAt.IsZero() || now.Round(0).Sub(s.watch.awakeAt).Abs() <= s.o.Lease.TTL {
		return
	}
	s.watch.awakeAt, s.watch.slept = now.Round(0), true
	s.dropLeases()
}

// Suspend forgets all leases, because other stewards take over while this machine sleeps.
func (s *Steward) Suspend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropLeases()
}

// dropLeases forgets the leases and distrusts the checkpoint references. The caller holds the lock.
func (s *Steward) dropLeases() {
	clear(s.shards)
	s.notes.doubt()
}
