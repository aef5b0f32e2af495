package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// saveTimeout bounds the way of one checkpoint to one more agent.
const saveTimeout = 10 * time.Minute

// saved is the newest checkpoint of a unit that waits, or did.
type saved struct {
	shard jobs.ShardID
	note  *records.Note
	have  []jobs.AgentID // who has it, as far as is known
	asked time.Time      // when they were last asked whether they do
	given []jobs.AgentID // who got something of it, or of one before, from this peer
}

// saver keeps the checkpoints of units that wait: an agent that runs a unit sees to them itself, but once it is off, and
// those to whom it gave copies go off one after the other, nobody else would. While fewer than two agents have one that are
// on, those get it who should have it now. When the unit is done they let go of it.
type saver struct {
	node  *Node
	busy  atomic.Bool // look goes on
	units map[jobs.UnitID]*saved
}

// look gives copies of what too few have, in shards that this peer is the first steward of.
func (s *saver) look(ctx context.Context, mine map[jobs.ShardID]bool) {
	defer s.busy.Store(false)
	until := time.Now().Add(repairFor)
	open := map[jobs.UnitID]bool{}
	for shard := range mine {
		for note, waits := range s.node.o.Saved(shard) {
			open[note.UnitID()] = true
			if waits && ctx.Err() == nil {
				s.save(ctx, shard, note, until)
			}
		}
	}
	for unit, u := range s.units {
		if open[unit] {
			continue
		}
		if mine[u.shard] && len(u.given) > 0 {
			s.release(ctx, unit, u.given)
		}
		delete(s.units, unit)
	}
}

// save makes sure that two agents have a checkpoint that are on, as far as there are any and the budget allows.
func (s *saver) save(ctx context.Context, shard jobs.ShardID, note *records.Note, until time.Time) {
	n, unit := s.node, note.UnitID()
	u := s.units[unit]
	if u == nil {
		u = &saved{shard: shard}
		s.units[unit] = u
	}
	if u.note == nil || !u.note.Same(note) {
		u.note, u.have, u.asked = note, append(slices.Clone(note.Holders), note.Author), time.Time{}
	}
	pool := slices.DeleteFunc(n.Members(), func(m peer.Member) bool { return !m.Eligible() })
	if time.Since(u.asked) >= surveyEvery {
		u.asked = time.Now()
		n.stillHave(ctx, u, pool)
	}
	here := 0
	for _, m := range pool {
		if slices.Contains(u.have, m.ID) {
			here++
		}
	}
	for _, m := range peer.CheckpointHolders(unit, pool, 2*peer.CheckpointCopies) {
		if here >= onlineCopies || ctx.Err() != nil {
			return
		}
		if slices.Contains(u.have, m.ID) {
			continue
		}
		err := n.repairs.spend(ctx, note.Bytes(), until, func() error {
			// Meanwhile the unit may have been lent, and have newer ones, which this copy would take the place of.
			if !n.o.Saved(shard)[note] {
				return errLater
			}
			u.given = appendID(u.given, m.ID)
			return n.saveAt(ctx, note, u.have, m)
		})
		if errors.Is(err, errLater) {
			return
		}
		if err != nil {
			n.log.Info("cannot add a copy of a checkpoint yet", "unit", unit, "to", m.ID, "err", err)
			continue
		}
		here++
		u.have = append(u.have, m.ID)
	}
}

// stillHave asks those who are on whether they have a checkpoint still: a disk that got full lets go of others' copies. Of
// one that does not answer all is as before.
func (n *Node) stillHave(ctx context.Context, u *saved, pool []peer.Member) {
	job := u.note.Job
	for _, m := range pool {
		if !slices.Contains(u.have, m.ID) {
			continue
		}
		var have []bool
		var err error
		if n.isSelf(m) {
			for _, b := range u.note.Parts {
				have = append(have, n.Blobs.Vouches(job, b.Digest))
			}
		} else {
			have, err = n.Client.Have(ctx, job, u.note.Parts, m)
		}
		if err == nil && slices.Contains(have, false) {
			u.have = slices.DeleteFunc(u.have, func(id jobs.AgentID) bool { return id == m.ID })
		}
	}
}

// saveAt has one more agent keep all parts of a checkpoint.
func (n *Node) saveAt(ctx context.Context, note *records.Note, have []jobs.AgentID, to peer.Member) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	claim := n.Client.OwnCheckpoint(note.UnitID())
	var parts []jobs.Digest
	for _, b := range note.Parts {
		parts = append(parts, b.Digest)
	}
	for _, b := range note.Parts {
		from := peer.Sources(n.ID(), b.Digest, n.Members(), have...)
		var err error
		if n.isSelf(to) {
			err = n.Client.Fetch(ctx, claim, b, from)
		} else {
			_, err = n.Client.Pass(ctx, claim, b, from, to, parts...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// release lets go of the copies of a unit's checkpoint.
func (s *saver) release(ctx context.Context, unit jobs.UnitID, given []jobs.AgentID) {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	at := slices.DeleteFunc(s.node.Members(), func(m peer.Member) bool { return !slices.Contains(given, m.ID) })
	if err := s.node.Client.Release(ctx, unit.Job, []uint64{unit.Unit}, at); err != nil {
		s.node.log.Info("cannot release a checkpoint at a holder", "unit", unit, "err", err)
	}
}
