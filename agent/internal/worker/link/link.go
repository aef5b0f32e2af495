// Package link manages an agent's exchanges with the stewards of one shard: which steward to call, when to call it, and when
// to back off or fail over. It does not look at leases; the worker passes in the few facts about them that it needs.
//
// An exchange is a heartbeat, which renews the leases that are still held, and may also be a request for work. At most one
// exchange is in flight for each shard: Begin starts it, and Failed, Redirected or Answered ends it.
package link

import (
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MinInterval is the shortest time between two exchanges of a shard.
	MinInterval = 20 * time.Millisecond
	// changeDelay lets several changes of the held bundles share one heartbeat.
	changeDelay = 200 * time.Millisecond
	// confirmTimeout is how long units may keep running after a system suspend without a steward's confirmation.
	confirmTimeout = 20 * time.Second
)

// Link is the state of one shard's exchanges.
type Link struct {
	shard    jobs.ShardID
	stewards *Stewards
	failover failover
	progress progress
	polling  polling

	inFlight   bool
	requesting bool      // the last exchange asked for work
	sentAt     time.Time // when the last exchange began
	retryAt    time.Time // no exchange begins earlier, because the last one failed

	// The steward is up to date if acknowledged equals changes. sending is the value of changes in the last exchange.
	changes, sending, acknowledged uint64

	lastReply reply
	resumedAt time.Time // when the machine last resumed from a suspend, by the wall clock
}

// reply is the summary of a steward's last answer.
type reply struct {
	// askedAt is when the exchange began. It uses the wall clock, because the monotonic clock stops during a suspend.
	askedAt time.Time
	open    uint64
	onHold  bool
	health  gridv1.AgentHealth
}

// New returns the link of a shard. The caller must close it when the job ends.
func (s *Stewards) New(shard jobs.ShardID, m *manifest.Manifest) *Link {
	return &Link{shard: shard, stewards: s, progress: progress{timeout: stallTimeout(m)}, polling: polling{census: &s.idle}}
}

// Close removes the link from the count of idle shards.
func (l *Link) Close() { l.polling.setCounts(0, 0) }

// Status is a snapshot of a Link, for the scheduler.
type Status struct {
	// HeartbeatAt is when an exchange is due even if no work is wanted.
	HeartbeatAt time.Time
	// RequestAt is the earliest time for a request for work.
	RequestAt time.Time
	// RequestSentAt is when the request for work that is in flight began, or zero if there is none.
	RequestSentAt time.Time
	// ConfirmBy is when leases must be released because no steward has confirmed them since a suspend, or zero.
	ConfirmBy time.Time

	Answered    bool // a steward has answered at least once
	Fresh       bool // the last answer is younger than a lease's time to live
	Unreachable bool // the last exchange failed
	Exhausted   bool // the last request got no work, and no wake-up has come since

	// These come from the last answer.
	Open   uint64
	OnHold bool
	Health gridv1.AgentHealth
}

// Status returns the link's status. holding tells whether the agent has leases of the shard to renew.
func (l *Link) Status(holding bool, now time.Time) Status {
	s := Status{
		HeartbeatAt: when.Never(), RequestAt: when.Never(),
		Answered: !l.lastReply.askedAt.IsZero(), Unreachable: l.failover.failures > 0, Exhausted: l.polling.exhausted(),
		// If the clock was set back, the answer's age is unknown, so it does not count as fresh.
		Fresh: now.Sub(l.lastReply.askedAt).Abs() <= l.stewards.Lease.TTL,
		Open:  l.lastReply.open, OnHold: l.lastReply.onHold, Health: l.lastReply.health,
	}
	if holding && l.lastReply.askedAt.Before(l.resumedAt) {
		s.ConfirmBy = l.resumedAt.Add(confirmTimeout)
	}
	if l.inFlight {
		if l.requesting {
			s.RequestSentAt = l.sentAt
		}
		return s
	}
	earliest := when.Later(l.retryAt, l.sentAt.Add(MinInterval))
	s.RequestAt = when.Later(earliest, l.polling.nextAt)
	if l.changes != l.acknowledged {
		s.HeartbeatAt = when.Later(earliest, l.sentAt.Add(changeDelay))
	} else if holding {
		s.HeartbeatAt = when.Later(earliest, l.sentAt.Add(l.stewards.Lease.Period))
	}
	return s
}

// Busy reports whether an exchange is in flight, or is needed even without leases.
func (l *Link) Busy() bool { return l.inFlight || l.Changed() }

// PollAt returns a time before which no work is requested. It is much cheaper than Status, which matters when thousands of jobs
// are live.
func (l *Link) PollAt() time.Time { return l.polling.nextAt }

// Exhausted returns Status.Exhausted, and is as cheap as PollAt.
func (l *Link) Exhausted() bool { return l.polling.exhausted() }

// MarkChanged schedules a heartbeat soon, because the steward's view of this agent is out of date.
func (l *Link) MarkChanged() { l.changes++ }

// Changed reports whether the steward's view of this agent is out of date.
func (l *Link) Changed() bool { return l.changes != l.acknowledged }

// Resumed schedules an immediate heartbeat after a system suspend. The leases may have moved to other agents meanwhile.
func (l *Link) Resumed(now time.Time) {
	l.MarkChanged()
	l.resumedAt, l.retryAt, l.sentAt = now.Round(0), time.Time{}, time.Time{}
}

// Begin starts an exchange and returns the steward to call. It returns false if the pool has no steward.
func (l *Link) Begin(requestsWork bool, now time.Time) (peer.Member, bool) {
	pause := now.Sub(when.Later(l.sentAt, l.polling.nextAt))
	l.sentAt = now
	candidates := l.stewards.Of(l.shard)
	if len(candidates) == 0 {
		l.retryAt = now.Add(time.Second)
		return peer.Member{}, false
	}
	previous := l.failover.current
	to := l.failover.choose(candidates, now)
	if to.ID != previous {
		l.progress.reset(now)
	} else if pause > maxPollInterval {
		l.progress.restartTimer(now) // Other jobs had the slots, here and perhaps everywhere.
	}
	l.inFlight, l.requesting, l.sending = true, requestsWork, l.changes
	return to, true
}

// Requesting reports whether a request for work is in flight.
func (l *Link) Requesting() bool { return l.inFlight && l.requesting }

// Failed ends an exchange that got no answer. holding tells whether the agent has leases of the shard.
func (l *Link) Failed(err error, holding bool, now time.Time) {
	l.stewards.Log.Info("steward does not answer", "shard", l.shard, "steward", l.failover.current, "err", err)
	l.retryAfter(l.failover.recordFailure(err, now.Add(l.stewards.Lease.TTL)), holding, now)
}

// Redirected ends an exchange with a peer that does not consider itself a steward of the shard.
func (l *Link) Redirected(holding bool, now time.Time) {
	l.failover.skipCurrent(now.Add(l.stewards.Lease.Period / 3)) // It may learn of its role soon.
	l.retryAfter(time.Second, holding, now)
}

func (l *Link) retryAfter(delay time.Duration, holding bool, now time.Time) {
	l.inFlight, l.retryAt = false, now.Add(delay)
	if holding {
		l.MarkChanged() // The next steward must learn of the leases before it grants them to others.
	}
}

// Answered ends an exchange with the steward's reply. The caller applies the reply's leases and then calls Evaluate.
func (l *Link) Answered(r *gridv1.ExchangeReply) {
	l.inFlight, l.acknowledged, l.failover.failures = false, l.sending, 0
	l.lastReply = reply{askedAt: l.sentAt.Round(0), open: r.GetOpen(), onHold: r.GetOnHold(), health: r.GetHealth()}
}

// Effect describes the agent's situation after it has applied a reply.
type Effect struct {
	GotWork bool
	Held    int // bundles of the shard
	// CouldRun is false if something on this agent keeps the shard's units from running.
	CouldRun bool
	// SlotsFullAt is when the agent last had no free slot.
	SlotsFullAt time.Time
	// Preempting means that the agent had no free slot, so the steward may have withheld open units.
	Preempting bool
}

// Evaluate schedules the next request for work, and fails over if the steward seems stale or dishonest:
//   - it reported no open units several times in a row, or
//   - its count of open units has not dropped for longer than a bundle may take, counting only the time in which this agent
//     could run units.
//
// A false positive is safe: at worst, some units run twice.
func (l *Link) Evaluate(r *gridv1.ExchangeReply, e Effect, now time.Time) {
	if e.GotWork {
		l.polling.setCounts(0, 0)
	} else if l.requesting && (!e.Preempting || r.GetOpen() == 0) {
		l.polling.backOff(r, e.Held, l.sentAt, now)
	}
	stalled := l.progress.observe(r.GetOpen(), e, now)
	if stalled {
		l.stewards.Log.Warn("a shard makes no progress; failing over to another steward", "shard", l.shard, "steward", l.failover.current)
	}
	if stalled || r.GetOpen() == 0 && l.polling.needsSecondOpinion() {
		l.Distrust(now)
	}
}
