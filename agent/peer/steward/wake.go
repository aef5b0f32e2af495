package steward

import (
	"math/rand/v2"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

const (
	// maxWake limits the agents that are woken for one job at once.
	maxWake = 32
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

// wakeAgents notifies a random choice of the agents that offer cores.
func (s *Steward) wakeAgents(job jobs.JobID, members []peer.Member) {
	var agents []jobs.AgentID
	for _, m := range members {
		if offersCores(m) {
			agents = append(agents, m.ID)
		}
	}
	rand.Shuffle(len(agents), func(i, j int) { agents[i], agents[j] = agents[j], agents[i] })
	s.o.Wake(agents[:min(len(agents), maxWake)], job)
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
		select {
		case <-s.life.Done():
			return
		case <-time.After(delay):
		}
		s.mu.Lock()
		l.wake.scheduled = false
		needed := len(l.leases.backlog) > 0 && s.shards[shard] == l
		if needed {
			l.wake.sentAt = time.Now()
		}
		s.mu.Unlock()
		if needed {
			s.wakeAgents(shard.Job, s.o.Members())
		}
	})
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
		err := s.o.Store.WithLedger(shard, func(led *ledger.Ledger) { l.refreshBacklog(led, now) })
		if err == nil && len(l.leases.backlog) > 0 { // An error means that the job has just ended.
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
		for bundle := range openBundles(led, 0, now) {
			if l.leases.enqueue(bundle, now) {
				break
			}
		}
	}
	l.wake.initial = false
}
