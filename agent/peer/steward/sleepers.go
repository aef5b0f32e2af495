package steward

import (
	"slices"
	"time"

	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// awakeAgentsFirst is how long units wait for awake agents before sleeping PCs are woken for them.
	awakeAgentsFirst = 8 * time.Second
	// maxNeedsPerTick bounds the time for which the choice of PCs holds the lock. The shards take turns at random.
	maxNeedsPerTick = 16
	// canWakeLife is how long a lender reuses the answer of Sleepers.CanWake, which examines every PC.
	canWakeLife = 10 * time.Second
)

// Sleepers is a steward's access to the PCs that are asleep or off. No method may block or call the steward.
type Sleepers interface {
	// Refresh fetches the newest sleep notices in the background.
	Refresh()
	// Progress returns how far a shard is according to those PCs.
	Progress(jobs.ShardID) wake.Progress
	// CanWake reports whether one of them could be woken to run a job.
	CanWake(jobs.JobID, *manifest.Manifest) bool
	// Wake wakes as many of them as a need is worth.
	Wake(wake.Need)
}

type noSleepers struct{}

func (noSleepers) Refresh()                                    {}
func (noSleepers) Progress(jobs.ShardID) wake.Progress         { return wake.Progress{} }
func (noSleepers) CanWake(jobs.JobID, *manifest.Manifest) bool { return false }
func (noSleepers) Wake(wake.Need)                              {}

// withSleepers extends an Ask.Others function by the PCs that can be woken, so that a broken PC which is alone at night does not use
// up the attempts of its units. The caller holds the lock, and must not be inside Store.WithLedger.
func (s *Steward) withSleepers(others func([]jobs.AgentID) bool, job jobs.JobID, l *lender, now time.Time) func([]jobs.AgentID) bool {
	if now.Sub(l.canWakeAt).Abs() > canWakeLife {
		l.canWake, l.canWakeAt = s.o.Sleepers.CanWake(job, l.job), now
	}
	if l.canWake {
		return func([]jobs.AgentID) bool { return true } // A PC on which the job has failed declines it.
	}
	return others
}

// updateOffline brings a lender's list of the bundles that are finished elsewhere up to date. The caller holds the lock.
func (s *Steward) updateOffline(shard jobs.ShardID, l *lender, now time.Time) {
	before, elsewhere := l.offline.Units, s.o.Sleepers.Progress(shard)
	if !elsewhere.Known() && before == 0 {
		return
	}
	var offline wake.Offline
	if err := s.withLedger(shard, func(led *ledger.Ledger) { offline = elsewhere.Beyond(led, now) }); err != nil {
		return
	}
	l.offline = offline
	l.wake.initial = l.wake.initial || l.offline.Units < before // The reports may not have come after all.
}

// attendToSleepers wakes PCs for the shards whose units have waited for a while. The caller holds the lock.
func (s *Steward) attendToSleepers(now time.Time) {
	var members []peer.Member
	needs := 0
	for shard, l := range s.shards {
		waiting := s.waitingUnits(shard, l, now)
		if waiting == 0 {
			l.waitingSince = time.Time{}
			continue
		}
		if l.waitingSince.IsZero() || l.opensIn(now) > 0 {
			l.waitingSince = now
		}
		if now.Sub(l.waitingSince) < awakeAgentsFirst || needs == maxNeedsPerTick {
			continue
		}
		needs++
		if members == nil {
			members = s.o.Members()
		}
		s.o.Sleepers.Wake(wake.Need{Job: shard.Job, Manifest: l.job, Purpose: wake.RunUnits, Work: l.work(waiting, members, now)})
	}
}

// waitingUnits returns how many units this agent would wake PCs for, as the first steward of a shard. The caller holds the lock.
func (s *Steward) waitingUnits(shard jobs.ShardID, l *lender, now time.Time) uint64 {
	job, err := s.o.Store.Job(shard.Job)
	if err != nil {
		return 0 // The job is not runnable.
	}
	var counts ledger.Counts
	var runaways uint64
	l.leases.expire(now)
	err = s.withLedger(shard, func(led *ledger.Ledger) {
		if counts = led.Counts(now); counts.Open > 0 {
			runaways = l.waitingRunaways(led, now)
		}
	})
	if err != nil || counts.Open == 0 {
		l.offline = wake.Offline{}
		return 0
	}
	s.updateOffline(shard, l, now)
	stewards := s.places.Stewards(shard)
	onHold := job.Control().Held || job.HeldForFailures(counts)
	if len(stewards) == 0 || stewards[0].ID != s.o.Self || onHold || s.o.Behind() {
		return 0
	}
	return counts.Open - min(counts.Open, l.offline.Units+l.leasedUnits()+runaways)
}

// work describes a shard for the choice of the PCs to wake.
func (l *lender) work(waiting uint64, members []peer.Member, now time.Time) wake.Work {
	w := wake.Work{Waiting: waiting, Memory: l.neededMemory(waiting)}
	var ages []time.Duration
	for agent, s := range l.leases.sessions {
		if len(s.leased) == 0 || l.probes[agent] != nil { // A probe of a suspect agent is no progress.
			continue
		}
		offered := 0
		if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == agent }); i >= 0 {
			offered = members[i].Cores
		}
		// Short units are leased many at a time, and gossip shows a PC's cores late.
		w.Running += min(len(s.leased)*int(l.job.Bundle)*l.job.UnitCores(), max(offered, l.job.UnitCores()))
		w.Lessees = append(w.Lessees, agent)
		for bundle := range s.leased {
			ages = append(ages, l.leases.grantOf(bundle, agent).heldFor(now))
		}
	}
	w.UnitTime = l.waitingUnitTime(ages)
	return w
}

// waitingUnitTime estimates how long a waiting unit will take. The first units to finish are the shortest, so the ages of the
// leases count too, once most of them are older than a queue of short units can explain.
func (l *lender) waitingUnitTime(leaseAges []time.Duration) time.Duration {
	usual := l.pace.usualTime(l.leases.sessions)
	if len(leaseAges) == 0 {
		return usual
	}
	if usual == 0 {
		return slices.Max(leaseAges)
	}
	if age := median(leaseAges); age >= minTimed {
		return max(usual, age/time.Duration(l.job.Bundle))
	}
	return usual
}

// Needed reports whether this machine should stay awake as a steward: it has granted leases, or is about to offer units.
func (s *Steward) Needed() bool {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.shards {
		if len(l.leases.grants) > 0 || !l.waitingSince.IsZero() && now.Sub(l.waitingSince) < awakeAgentsFirst {
			return true
		}
	}
	return false
}

// ShownCounts returns a summary's open, accepted and failed units as people should see them. Units that absent PCs have seen
// finished count as finished, so that progress does not go backwards while those PCs sleep.
func ShownCounts(r *gridv1.SummaryReply) (open, accepted, failed uint64) {
	offline := min(r.GetOffline(), r.GetOpen())
	offlineFailed := min(r.GetOfflineFailed(), offline)
	return r.GetOpen() - offline, r.GetAccepted() + offline - offlineFailed, r.GetFailed() + offlineFailed
}
