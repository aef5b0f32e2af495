package steward

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MaxNotes bounds the notes of checkpoints that an agent may bring with one exchange. Others are passed over.
	MaxNotes = 64
	// maxLearned bounds the notes that are taken from another steward of a shard at once, and maxLeased the bundles that it
	// has lent, none of them twice, and their lessees.
	maxLearned = 2048
	maxLeased  = 2 * manifest.ShardBundles
	// refusedEvery spaces the lines of the log about notes that are refused.
	refusedEvery = time.Second
)

// brought is what an agent brings of checkpoints.
type brought struct {
	shard jobs.ShardID
	units []uint64        // that it names, not all of them open
	fresh []*note         // verified, that are not known yet
	known []*records.Note // the others
	lent  []Run           // to whom brings them, by the same exchange: of these it had none when it came by what it brings

	elsewhere bool // another steward goes before this one and knows the lessees
	fromFirst bool // that steward has sent them
}

// isVouchedRetry reports whether the first steward has sent a backup a reference of a retry. Like one from a sync, it is kept without
// any priority, because the unit's next run may have a lower attempt number.
func (b *brought) isVouchedRetry(n *records.Note) bool { return b.fromFirst && n.Attempt > 0 }

// vet reads the notes that an agent brings and verifies those that are not here yet. Whatever is wrong with one is no
// reason to refuse the exchange.
func (s *Steward) vet(shard jobs.ShardID, m *manifest.Manifest, who jobs.AgentID, list []*gridv1.Record) (b brought) {
	b.shard = shard
	if m.CheckpointEvery() == 0 {
		return b
	}
	for _, p := range list[:min(len(list), MaxNotes)] {
		n, err := records.ReadNote(p)
		if err == nil && (n.Job != shard.Job || n.Unit >= m.Units || m.ShardOf(m.BundleOf(n.Unit)) != shard.Shard) {
			err = jobs.Errorf(jobs.Invalid, "it is of a unit that is not in the shard")
		}
		if err == nil && !m.Group.Admits(n.Author) {
			err = jobs.Errorf(jobs.Denied, "its author is not in the job's group")
		}
		if err == nil {
			b.units = append(b.units, n.Unit)
			s.mu.Lock()
			known := s.notes.knows(shard, n)
			s.mu.Unlock()
			if known {
				b.known = append(b.known, n)
				continue
			}
			err = s.o.Store.VerifyNote(n, time.Now())
		}
		if err != nil {
			s.refused(shard, who, err)
			continue
		}
		b.fresh = append(b.fresh, &note{Note: n, shard: shard, by: who, came: time.Now()})
	}
	return b
}

// dropDiscardedCheckpoints removes the references to an agent's own checkpoints of some units.
func (s *Steward) dropDiscardedCheckpoints(shard jobs.ShardID, author jobs.AgentID, units []uint64) {
	if len(units) == 0 {
		return
	}
	units = slices.Sorted(slices.Values(units[:min(len(units), MaxLease)]))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes.dropShard(shard, func(n *note) bool {
		_, named := slices.BinarySearch(units, n.Unit)
		return named && n.Author == author
	})
}

// refused logs why a note is refused, at most once in refusedEvery: whoever brings it can bring any number.
func (s *Steward) refused(shard jobs.ShardID, who jobs.AgentID, why error) {
	now := time.Now()
	s.mu.Lock()
	again := !s.notes.warnedAt.IsZero() && now.Sub(s.notes.warnedAt) < refusedEvery
	if !again {
		s.notes.warnedAt = now
	}
	s.mu.Unlock()
	if !again {
		s.log.Warn("refusing the note of a checkpoint", "shard", shard, "agent", who, "err", why)
	}
}

// takeNotes keeps the notes of open units that their bringer may speak of, and returns the named units that are open no
// more. The lender is nil where this agent lends none of the shard now, and aside says that another does. The caller holds
// the lock.
func (s *Steward) takeNotes(l *lender, m *manifest.Manifest, led *ledger.Ledger, who jobs.AgentID, b brought, aside bool, now time.Time) (settled []uint64) {
	open := map[uint64]bool{}
	for _, unit := range b.units {
		open[unit] = led.Unit(unit, now).Status == ledger.Open
		if !open[unit] {
			settled = append(settled, unit)
		}
	}
	for _, n := range b.fresh {
		bundle := m.BundleOf(n.Unit)
		lessee := b.had(l, bundle, n.Attempt, who)
		switch {
		case !open[n.Unit] || !isUsable(n, m, led):
		case b.isVouchedRetry(n.Note):
			s.notes.add(n)
		case lessee || n.Attempt == 0 && l.mayBeElsewhere(bundle, aside):
			if n.backup = b.elsewhere; n.backup {
				s.notes.markBackup(b.shard, n.Note)
			}
			n.lessee = lessee || s.notes.believes(b.shard, n.Unit, who)
			s.notes.add(n)
		}
	}
	for _, n := range b.known {
		switch {
		case n.Author != who, b.isVouchedRetry(n):
		case b.elsewhere:
			s.notes.markBackup(b.shard, n)
		case b.had(l, m.BundleOf(n.Unit), n.Attempt, who):
			s.notes.confirm(b.shard, n)
		}
	}
	return settled
}

// had reports whether who brings notes has a bundle or had it last, from before the exchange.
func (b *brought) had(l *lender, bundle uint64, attempt uint32, who jobs.AgentID) bool {
	now := slices.ContainsFunc(b.lent, func(r Run) bool { return bundle >= r.First && bundle-r.First < uint64(r.Count) })
	return !now && l.lentTo(bundle, attempt, who)
}

// lentTo reports whether an agent has a bundle or had it last. An unverified lease does not count for the last retry, so that forged
// checkpoints cannot spoil every attempt of a job with retries.
func (l *lender) lentTo(bundle uint64, attempt uint32, who jobs.AgentID) bool {
	if l == nil {
		return false
	}
	g := l.leases.grantOf(bundle, who)
	if !l.leases.isLeased(bundle) {
		g = new(l.leases.lastEnded(bundle).grant)
	}
	return g != nil && g.agent == who && (attempt < max(1, l.job.Retries) || !g.unverified)
}

// mayBeElsewhere reports whether another steward may have lent a bundle that never failed: anyone may say then from where
// it can go on, since its lessee and its steward were off, or this steward lends none of it. It may not of what was lent
// here, nor where this steward lends since there is the job. This lets a forger spoil one attempt at most.
func (l *lender) mayBeElsewhere(bundle uint64, aside bool) bool {
	if l == nil {
		return true
	}
	leasedHere := l.leases.isLeased(bundle) || l.leases.lastEnded(bundle).agent != (jobs.AgentID{})
	return !leasedHere && (aside || !l.original)
}

// aside takes the notes of an agent that another steward of the shard lends to: should both be gone at once, this one
// is to go on from there. Whom this one lent to before the other came back says nothing of who has a unit now.
func (s *Steward) aside(job records.Job, at place, who jobs.AgentID, b brought, reply *gridv1.ExchangeReply) error {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.shards[at.shard]
	if b.elsewhere = at.stewards[0].ID != s.o.Self; b.elsewhere {
		l, b.fromFirst = nil, at.stewards[0].ID == who
	}
	return s.withLedger(at.shard, func(led *ledger.Ledger) {
		s.notes.prune(at.shard, job.Manifest, led, now)
		reply.Settled = s.takeNotes(l, job.Manifest, led, who, b, true, now)
	})
}

// Saved returns the newest checkpoint of each open unit of a shard, as far as this agent was told, and whether the unit
// waits for somebody who goes on from there.
func (s *Steward) Saved(shard jobs.ShardID) map[*records.Note]bool {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	units := s.notes.units[shard]
	if len(units) == 0 {
		return nil
	}
	out := map[*records.Note]bool{}
	err := s.withLedger(shard, func(led *ledger.Ledger) {
		for unit, list := range units {
			if led.Unit(unit, now).Status != ledger.Open {
				continue
			}
			lent := false
			if l := s.shards[shard]; l != nil {
				lent = l.leases.isLeased(l.job.BundleOf(unit))
			}
			out[list[0].Note] = !lent
		}
	})
	if err != nil {
		return nil
	}
	return out
}

// passOn tells the other stewards of a shard what this one was told of checkpoints, once one of them is gone: else nobody
// knows from where a unit can go on that waits, when those whom its author told leave one after the other. The caller
// holds the lock.
func (s *Steward) passOn(now time.Time) {
	for shard := range s.notes.units {
		stewards := s.places.Stewards(shard)
		told := s.notes.told[shard]
		if told == nil { // whoever makes checkpoints tells those who are here
			told = calls{}
			for _, m := range stewards {
				told[m.ID] = time.Time{}
			}
			s.notes.told[shard] = told
		}
		if told.forgetDeparted(stewards) {
			clear(told)
		}
		for _, m := range stewards {
			if due, _ := told.due(m.ID, now); m.ID == s.o.Self || !due {
				continue
			}
			told[m.ID] = now.Add(s.o.Lease.Period)
			list := s.notes.all(shard)
			s.spawn(func() {
				if err := s.tell(shard, m, list); err != nil {
					s.log.Info("cannot copy checkpoints to another steward; will retry", "shard", shard, "steward", m.ID, "err", err)
					return
				}
				s.mu.Lock()
				defer s.mu.Unlock()
				told[m.ID] = time.Time{}
			})
		}
	}
}

func (s *Steward) tell(shard jobs.ShardID, to peer.Member, list []*gridv1.Record) error {
	ctx, cancel := context.WithTimeout(s.life, s.o.Lease.Period)
	defer cancel()
	for part := range slices.Chunk(list, MaxNotes) {
		reply, err := s.o.Tell(ctx, to, &gridv1.ExchangeRequest{Shard: records.ShardToProto(shard), Aside: true, Checkpoints: part})
		if err != nil {
			return err
		}
		if reply.GetNotSteward() {
			return jobs.Errorf(jobs.Unavailable, "it does not know yet that it is one")
		}
	}
	return nil
}

// Notes tells another steward of a shard what this one was told of checkpoints, and what it has lent.
func (s *Steward) Notes(req *gridv1.NotesRequest, stream grpc.ServerStreamingServer[gridv1.NotesReply]) error {
	if _, err := rpc.Allow(stream.Context(), gridv1.Steward_Notes_FullMethodName); err != nil {
		return err
	}
	scope, err := records.ScopeFromProto(req.GetShard())
	if err != nil {
		return err
	}
	var leases []*gridv1.Lease
	s.mu.Lock()
	list := s.notes.all(scope.Shard)
	if l := s.shards[scope.Shard]; l != nil {
		leases = l.exportLeases(time.Now())
	}
	runs := s.runLogs[scope.Shard].toProto()
	s.mu.Unlock()
	if runs != nil {
		if err := stream.Send(&gridv1.NotesReply{RunLog: runs}); err != nil {
			return err
		}
	}
	for _, l := range leases {
		if err := stream.Send(&gridv1.NotesReply{Leases: []*gridv1.Lease{l}}); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(list, MaxNotes) {
		if err := stream.Send(&gridv1.NotesReply{Checkpoints: part}); err != nil {
			return err
		}
	}
	return nil
}

// NotesOf asks another steward of a shard what it was told of checkpoints, and what it has lent. Nothing is verified here;
// the numbers are bounded.
func NotesOf(ctx context.Context, conn grpc.ClientConnInterface, shard jobs.ShardID) (*gridv1.NotesReply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // where it has more than is taken
	stream, err := gridv1.NewStewardClient(conn).Notes(ctx, &gridv1.NotesRequest{Shard: records.ShardToProto(shard)})
	if err != nil {
		return nil, err
	}
	out := &gridv1.NotesReply{}
	bundles := uint64(0)
	for len(out.GetCheckpoints()) < maxLearned {
		reply, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return out, nil
		case err != nil:
			return out, err
		}
		out.Checkpoints = append(out.GetCheckpoints(), reply.GetCheckpoints()[:min(len(reply.GetCheckpoints()), maxLearned-len(out.GetCheckpoints()))]...)
		out.RunLog = cmp.Or(out.GetRunLog(), reply.GetRunLog())
		for _, l := range reply.GetLeases() {
			bundles++ // each costs something
			for _, r := range l.GetRuns() {
				bundles += max(1, uint64(r.GetCount()))
			}
			if bundles > maxLeased {
				return out, jobs.Errorf(jobs.Invalid, "a steward has lent more than %d bundles of a shard", manifest.ShardBundles)
			}
			out.Leases = append(out.GetLeases(), l)
		}
	}
	return out, nil
}
