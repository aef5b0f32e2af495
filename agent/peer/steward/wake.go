package steward

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

const (
	// minWake is how many agents are woken even for a single unit.
	minWake = 32
	// wakePeriod is the shortest time between two wake-ups for a shard's backlog.
	wakePeriod = time.Second
	// maxRepeatedWakes limits the shards for which one check repeats a wake-up. In a busy pool, many have a backlog.
	maxRepeatedWakes = 16
)

// wakeState tracks the wake-ups for one shard.
type wakeState struct {
	sentAt    time.Time
	scheduled bool
	initial   bool // the lender has yet to check for open bundles that no agent holds
}

// wakeAgents notifies agents that a job needs about so many cores. It wakes enough for twice that, because some are busy.
//
// Gossip shows a PC's cores up to ten minutes late, to hide its owner's presence. PCs that seem to offer none may therefore be
// free, and are woken too if the others are not enough.
func (s *Steward) wakeAgents(job jobs.JobID, members []peer.Member, cores uint64) {
	candidates := slices.DeleteFunc(slices.Clone(members), func(m peer.Member) bool {
		return m.Role != peer.Agent || m.Cores == 0 && (m.Class == peer.AlwaysOn || m.Draining)
	})
	rand.Shuffle(len(candidates), func(i, j int) { candidates[i], candidates[j] = candidates[j], candidates[i] })
	slices.SortStableFunc(candidates, func(a, b peer.Member) int { return cmp.Compare(wakeOrder(a), wakeOrder(b)) })
	var agents []jobs.AgentID
	var covered uint64
	for _, m := range candidates {
		if len(agents) >= minWake && covered >= 2*cores {
			break
		}
		agents, covered = append(agents, m.ID), covered+uint64(max(1, m.Cores))
	}
	s.o.Wake(agents, job)
}

// runnersOf returns the members that a job is open to. The caller must not modify them.
func runnersOf(job *manifest.Manifest, members []peer.Member) []peer.Member {
	if job.Group == nil && len(job.Avoid) == 0 {
		return members
	}
	return slices.DeleteFunc(slices.Clone(members), func(m peer.Member) bool { return !job.MayRunOn(m.ID) })
}

// wakeOrder sorts the agents that offer cores before the others. Servers get no precedence, because they are often busy.
func wakeOrder(m peer.Member) int {
	if offersCores(m) {
		return 0
	}
	return 1
}

func offersCores(m peer.Member) bool { return m.Role == peer.Agent && m.Cores > 0 }

// wakeForBacklog schedules a wake-up if a shard has a backlog. The caller holds the lock.
func (s *Steward) wakeForBacklog(shard jobs.ShardID, l *lender, now time.Time) {
	if len(l.leases.backlog) == 0 || l.wake.scheduled || l.onHold {
		return
	}
	l.wake.scheduled = true
	delay := l.wake.sentAt.Add(wakePeriod).Sub(now)
	s.spawn(func() {
		if !await.Sleep(s.life, delay) {
			return
		}
		s.mu.Lock()
		l.wake.scheduled = false
		needed := len(l.leases.backlog) > 0 && s.shards[shard] == l
		var cores uint64
		if needed {
			l.wake.sentAt = time.Now()
			cores = s.coresWanted(shard, l)
		}
		s.mu.Unlock()
		if needed {
			s.wakeAgents(shard.Job, runnersOf(l.job, s.o.Members()), cores)
		}
	})
}

// coresWanted returns the cores that a wake-up for a shard should find. While agents are at work on it, they will take its new
// bundles, so only the backlog counts. The caller holds the lock.
func (s *Steward) coresWanted(shard jobs.ShardID, l *lender) uint64 {
	units := uint64(len(l.leases.backlog))
	if len(l.leases.grants) == 0 {
		if err := s.withLedger(shard, func(led *ledger.Ledger) { units = l.unfinishedUnits(led, time.Now()) }); err != nil {
			return 0
		}
	}
	return units * uint64(l.job.UnitCores())
}

// backlogHasGrown reports whether a bundle has entered the backlog since the last wake-up.
func (l *lender) backlogHasGrown() bool {
	for _, since := range l.leases.backlog {
		if !since.Before(l.wake.sentAt) {
			return true
		}
	}
	return false
}

// repeatWakes expires silent lessees, and wakes agents once a lease period while a shard has a backlog. Agents rarely poll a
// job that had no work for them, and those woken earlier may have had no free slot. The caller holds the lock.
func (s *Steward) repeatWakes(now time.Time) {
	budget := maxRepeatedWakes
	for shard, l := range s.shards {
		l.leases.expire(now)
		mayHaveWork := l.wake.initial || len(l.leases.backlog) > 0
		if budget == 0 || !mayHaveWork || l.opensIn(now) > 0 || now.Sub(l.wake.sentAt) < s.o.Lease.Period {
			continue
		}
		err := s.withLedger(shard, func(led *ledger.Ledger) { l.refreshBacklog(led, now) })
		if err == nil && len(l.leases.backlog) > 0 {
			s.wakeForBacklog(shard, l, now)
			budget--
		}
	}
}

// refreshBacklog prunes the backlog. On a new lender it also adds one open bundle that no agent holds, which is enough to keep
// the wake-ups going until an agent asks for work.
func (l *lender) refreshBacklog(led *ledger.Ledger, now time.Time) {
	l.pruneBacklog(led, now)
	if l.wake.initial && len(l.leases.backlog) == 0 {
		for bundle := range l.unfinishedBundles(led, 0, now) {
			if l.leases.enqueue(bundle, now) {
				break
			}
		}
	}
	l.wake.initial = false
}
