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
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// learnTries is how often a co-steward is asked before the shard is lent without its word, and learnAgain how
	// far the tries are apart.
	learnTries = 2
	learnAgain = time.Second
)

// calls says which other stewards of a shard were called, or, with a time, are not to be called again before.
type calls map[jobs.AgentID]time.Time

// due reports whether somebody is to be called, and whether for the first time.
func (c calls) due(id jobs.AgentID, now time.Time) (due, never bool) {
	again, called := c[id]
	return !called || !again.IsZero() && !now.Before(again), !called
}

// missing forgets who is steward of the shard no more, and reports whether somebody is: should it come back it knows more.
func (c calls) missing(stewards []peer.Member) bool {
	before := len(c)
	maps.DeleteFunc(c, func(id jobs.AgentID, _ time.Time) bool {
		return !slices.ContainsFunc(stewards, func(m peer.Member) bool { return m.ID == id })
	})
	return len(c) < before
}

// learner is what a lender has heard from the other stewards of its shard.
type learner struct {
	heard calls     // compared with
	busy  bool      // some are asked now
	began time.Time // when they were last asked
	until time.Time // while busy nothing is lent before
	// waited is when it was last waited for others, who were there for the first time or were back.
	waited map[jobs.AgentID]time.Time
}

// wait is how long nothing is lent yet: the lender listens, or learns what others know.
func (l *lender) wait(now time.Time) time.Duration {
	wait := l.opens.Sub(now)
	if l.busy {
		wait = max(wait, min(learnAgain, l.until.Sub(now)))
	}
	return wait
}

// unheard returns the stewards that the lender has to hear from, and whether to wait for some, which it never asked. Who
// comes and goes all the time is waited for only as often as leases end: else nothing might ever be lent.
func (l *lender) unheard(stewards []peer.Member, self jobs.AgentID, now time.Time) (ask []peer.Member, never bool) {
	l.heard.missing(stewards)
	maps.DeleteFunc(l.waited, func(_ jobs.AgentID, at time.Time) bool { return now.Sub(at) >= l.ttl })
	for _, m := range stewards {
		if due, first := l.heard.due(m.ID, now); m.ID != self && due {
			ask = append(ask, m)
			if _, waited := l.waited[m.ID]; first && !waited {
				l.waited[m.ID], never = now, true
			}
		}
	}
	return ask, never
}

// learn starts to compare a shard with stewards that the lender has not heard from. Meanwhile nothing is lent: of
// a new lender for as long as it listens anyway, and else, where somebody became a steward of the shard or came back,
// for a third of a period at most. The caller holds the lock.
func (s *Steward) learn(at place, l *lender, now time.Time) {
	ask, never := l.unheard(at.stewards, s.o.Self, now)
	if l.busy || len(ask) == 0 {
		return
	}
	patience := s.o.Lease.Period / 3
	if now.Before(l.opens) {
		patience = s.o.Lease.listen()
	}
	l.busy, l.began, l.until = true, now, now
	if never {
		l.until = now.Add(patience)
	}
	s.spawn(func() {
		ctx, cancel := context.WithTimeout(s.life, patience)
		defer cancel()
		var asked sync.WaitGroup
		for _, m := range ask {
			asked.Go(func() { s.learnFrom(ctx, at.shard, l, m) })
		}
		asked.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		l.busy = false
	})
}

// learnFrom compares with one steward. One that does not answer is asked again later: what it knows may be run
// twice, which is better than that nothing runs.
func (s *Steward) learnFrom(ctx context.Context, shard jobs.ShardID, l *lender, from peer.Member) {
	var said *gridv1.NotesReply
	var err error
	for try := range learnTries {
		if try > 0 {
			select {
			case <-ctx.Done():
			case <-time.After(learnAgain):
			}
		}
		if said, err = s.o.Learn(ctx, shard, from); err == nil || ctx.Err() != nil {
			break
		}
	}
	s.learnNotes(shard, from.ID, said.GetCheckpoints())
	var again time.Time
	if err == nil {
		s.learnLeases(shard, l, said.GetLeases())
	} else {
		s.log.Info("lending a shard without a co-steward's word", "shard", shard, "steward", from.ID, "err", err)
		again = time.Now().Add(s.o.Lease.Period)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.heard[from.ID] = again
}

// learnLeases takes over what another steward of a shard has lent: its lessees speak to this one only when they see that it
// comes first, and may pass it over for a while yet.
func (s *Steward) learnLeases(shard jobs.ShardID, l *lender, list []*gridv1.Lease) {
	if len(list) == 0 {
		return
	}
	members, now := s.o.Members(), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.o.Store.WithLedger(shard, func(led *ledger.Ledger) {
		for _, p := range list {
			held, err := heldFromProto(p.GetRuns())
			is := func(m peer.Member) bool { return bytes.Equal(m.ID[:], p.GetAgent()) }
			if i := slices.IndexFunc(members, is); i >= 0 && err == nil {
				l.adopt(members[i].ID, held, led, now)
			}
		}
	})
	if err != nil {
		s.log.Info("cannot take over leases", "shard", shard, "err", err)
	}
}

// learnNotes keeps what another steward was told of open units: one that was restarted would else have their next agents
// go on from what it was told since.
func (s *Steward) learnNotes(shard jobs.ShardID, from jobs.AgentID, list []*gridv1.Record) {
	job, err := s.o.Store.Job(shard.Job)
	if err != nil {
		return // it expired or was forgotten meanwhile
	}
	for ; len(list) > 0; list = list[min(len(list), MaxNotes):] {
		b := s.vet(shard, job.Manifest, from, list)
		now := time.Now()
		s.mu.Lock()
		err := s.o.Store.WithLedger(shard, func(led *ledger.Ledger) {
			for _, n := range b.fresh {
				if led.Unit(n.Unit, now).Status == ledger.Open && n.Attempt == led.Attempt(job.Manifest.BundleOf(n.Unit)) {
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
