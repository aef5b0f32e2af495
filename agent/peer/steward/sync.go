package steward

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// syncTries is how often another steward is called before the shard is leased without its state.
	syncTries      = 2
	syncRetryAfter = time.Second
)

// calls records which other stewards of a shard were called. The value is the time to retry a failed call, or zero after a
// successful one.
type calls map[jobs.AgentID]time.Time

// due reports whether a steward should be called now, and whether that would be the first call.
func (c calls) due(id jobs.AgentID, now time.Time) (due, first bool) {
	retryAt, called := c[id]
	return !called || !retryAt.IsZero() && !now.Before(retryAt), !called
}

// forgetDeparted removes the agents that no longer steward the shard, because they will have news if they return. It reports
// whether there were any.
func (c calls) forgetDeparted(stewards []peer.Member) bool {
	before := len(c)
	maps.DeleteFunc(c, func(id jobs.AgentID, _ time.Time) bool {
		return !slices.ContainsFunc(stewards, func(m peer.Member) bool { return m.ID == id })
	})
	return len(c) < before
}

// syncState tracks how a lender fetches records, leases and checkpoint references from the shard's other stewards.
type syncState struct {
	calls       calls
	running     bool
	startedAt   time.Time
	blocksUntil time.Time                  // a running sync delays new leases until then
	blockedFor  map[jobs.AgentID]time.Time // when a sync with each steward last delayed them
}

func newSyncState() syncState {
	return syncState{calls: calls{}, blockedFor: map[jobs.AgentID]time.Time{}}
}

// stewardsToSync returns the stewards to call, and whether new leases must wait for them. They wait for a steward that is new or
// has returned, but only once in a TTL: otherwise a steward with a flapping connection could block the shard.
func (l *lender) stewardsToSync(stewards []peer.Member, self jobs.AgentID, now time.Time) (pending []peer.Member, block bool) {
	l.sync.calls.forgetDeparted(stewards)
	maps.DeleteFunc(l.sync.blockedFor, func(_ jobs.AgentID, at time.Time) bool { return now.Sub(at) >= l.leases.ttl })
	for _, m := range stewards {
		due, first := l.sync.calls.due(m.ID, now)
		if m.ID == self || !due {
			continue
		}
		pending = append(pending, m)
		if _, recently := l.sync.blockedFor[m.ID]; first && !recently {
			l.sync.blockedFor[m.ID], block = now, true
		}
	}
	return pending, block
}

// startSync syncs in the background with the stewards whose state the lender lacks. A new lender allows that as much time as it
// listens anyway; an established one allows a third of a lease period. The caller holds the lock.
func (s *Steward) startSync(at place, l *lender, now time.Time) {
	pending, block := l.stewardsToSync(at.stewards, s.o.Self, now)
	if l.sync.running || len(pending) == 0 {
		return
	}
	timeout := s.o.Lease.Period / 3
	if now.Before(l.opensAt) {
		timeout = s.o.Lease.listen()
	}
	l.sync.running, l.sync.startedAt, l.sync.blocksUntil = true, now, now
	if block {
		l.sync.blocksUntil = now.Add(timeout)
	}
	s.spawn(func() {
		ctx, cancel := context.WithTimeout(s.life, timeout)
		defer cancel()
		var syncs sync.WaitGroup
		for _, m := range pending {
			syncs.Go(func() { s.syncWith(ctx, at.shard, l, m) })
		}
		syncs.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		l.sync.running = false
	})
}

// syncWith syncs with one steward. If that fails, it is retried after a lease period and leasing continues meanwhile: running a
// unit twice is better than running none.
func (s *Steward) syncWith(ctx context.Context, shard jobs.ShardID, l *lender, from peer.Member) {
	var state *gridv1.NotesReply
	var err error
	for try := range syncTries {
		if try > 0 {
			await.Sleep(ctx, syncRetryAfter)
		}
		if state, err = s.o.Learn(ctx, shard, from); err == nil || ctx.Err() != nil {
			break
		}
	}
	s.adoptNotes(shard, from.ID, state.GetCheckpoints())
	s.adoptRunLog(shard, state.GetRunLog())
	var retryAt time.Time
	if err == nil {
		s.adoptLeases(shard, l, state.GetLeases())
	} else {
		s.log.Info("cannot sync with another steward; leasing the shard without its state", "shard", shard, "steward", from.ID, "err", err)
		retryAt = time.Now().Add(s.o.Lease.Period)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.sync.calls[from.ID] = retryAt
}

// adoptLeases takes over another steward's leases. Their lessees may not switch to this steward for a while yet.
func (s *Steward) adoptLeases(shard jobs.ShardID, l *lender, leases []*gridv1.Lease) {
	if len(leases) == 0 {
		return
	}
	members, now := s.o.Members(), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.withLedger(shard, func(led *ledger.Ledger) {
		for _, lease := range leases {
			runs, err := heldFromProto(lease.GetRuns())
			isLessee := func(m peer.Member) bool { return bytes.Equal(m.ID[:], lease.GetAgent()) }
			if i := slices.IndexFunc(members, isLessee); i >= 0 && err == nil {
				l.adopt(members[i].ID, runs, led, now)
			}
		}
	})
	if err != nil {
		s.log.Info("cannot take over leases", "shard", shard, "err", err)
	}
}

// adoptNotes stores another steward's checkpoint references for open units. Without them, a restarted steward would have units
// start again from the beginning or from an older checkpoint.
func (s *Steward) adoptNotes(shard jobs.ShardID, from jobs.AgentID, list []*gridv1.Record) {
	job, err := s.o.Store.Job(shard.Job)
	if err != nil {
		return // The job is not runnable.
	}
	for part := range slices.Chunk(list, MaxNotes) {
		b := s.vet(shard, job.Manifest, from, part)
		now := time.Now()
		s.mu.Lock()
		err := s.withLedger(shard, func(led *ledger.Ledger) {
			for _, n := range b.fresh {
				if led.Unit(n.Unit, now).Status == ledger.Open && isUsable(n, job.Manifest, led) {
					s.notes.add(n)
				}
			}
		})
		s.mu.Unlock()
		if err != nil {
			s.log.Info("cannot store another steward's checkpoint references", "shard", shard, "steward", from, "err", err)
			return
		}
	}
}
