package checkpoints

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// reannounceAfter is when a steward gets a reference again, because it may have restarted.
	reannounceAfter = time.Minute
	// maxAnnounced bounds the stewards that are remembered for each unit.
	maxAnnounced = 8
)

// announcement is the newest reference that a steward has received.
type announcement struct {
	note *records.Note
	at   time.Time
}

// withdrawal is a request to the first steward or its backup to drop this agent's references of a unit.
type withdrawal struct {
	unit     uint64
	atBackup bool
}

// unannounced returns the checkpoints that a steward should get, starting with those it has not had for the longest.
func (m *Manager) unannounced(s *Shard, to jobs.AgentID, now time.Time) []*saved {
	var list []*saved
	for _, own := range m.own {
		last := own.announced[to]
		if own.shard == s.ID && !own.superseded && (last.note != own.notes[0] || now.Sub(last.at) >= reannounceAfter) {
			list = append(list, own)
		}
	}
	slices.SortFunc(list, func(a, b *saved) int { return a.announced[to].at.Compare(b.announced[to].at) })
	return list[:min(len(list), steward.MaxNotes/generations)]
}

// Announce adds the references that a steward lacks, and those that it must forget, to a request. Call confirm when the steward has
// answered.
func (m *Manager) Announce(req *gridv1.ExchangeRequest, s *Shard, to jobs.AgentID, now time.Time) (confirm func(at time.Time)) {
	sent := map[*saved]*records.Note{}
	for _, own := range m.unannounced(s, to, now) {
		sent[own] = own.notes[0]
		req.Checkpoints = append(req.Checkpoints, lists.Map(own.notes, (*records.Note).ToProto)...)
	}
	for w := range s.withdrawals {
		if w.atBackup == req.GetAside() {
			req.DiscardedCheckpoints = append(req.DiscardedCheckpoints, w.unit)
		}
	}
	return func(at time.Time) {
		for _, unit := range req.GetDiscardedCheckpoints() {
			delete(s.withdrawals, withdrawal{unit: unit, atBackup: req.GetAside()})
		}
		for own, note := range sent {
			if own.announced == nil || len(own.announced) > maxAnnounced {
				own.announced = map[jobs.AgentID]announcement{}
			}
			own.announced[to] = announcement{note, at}
		}
	}
}

// Backup is a call that gives references to a shard's backup steward.
type Backup struct {
	To      peer.Member
	Request *gridv1.ExchangeRequest
	confirm func(at time.Time)
}

// BackupCall returns the call that brings a shard's backup steward up to date, or nil if none is needed. The backup is the
// first steward that is neither the one that grants the leases nor this agent.
func (m *Manager) BackupCall(s *Shard, now time.Time) *Backup {
	if len(m.own) == 0 && len(s.withdrawals) == 0 {
		return nil
	}
	stewards := m.o.Stewards.Of(s.ID)
	i := slices.IndexFunc(stewards, func(to peer.Member) bool { return to.ID != s.Link.Steward() && to.ID != m.o.Self })
	if i < 0 {
		return nil
	}
	call := &Backup{To: stewards[i], Request: &gridv1.ExchangeRequest{Shard: records.ShardToProto(s.ID), Aside: true}}
	call.confirm = m.Announce(call.Request, s, call.To.ID, now)
	if len(call.Request.GetCheckpoints()) == 0 && len(call.Request.GetDiscardedCheckpoints()) == 0 {
		return nil
	}
	return call
}

func (m *Manager) announceToBackups(now time.Time) {
	for _, s := range m.shards {
		if now.Before(s.backupAt) {
			continue
		}
		s.backupAt = now.Add(m.o.Stewards.Lease.Period)
		if call := m.BackupCall(s, now); call != nil {
			m.o.Loop.Go(func() loop.Event { return m.callBackup(m.transfers, s.ID, call) })
		}
	}
}

func (m *Manager) callBackup(ctx context.Context, shard jobs.ShardID, call *Backup) loop.Event {
	reply, err := m.o.Stewards.Exchange(ctx, call.To, call.Request)
	return func(now time.Time) {
		if err != nil || reply.GetNotSteward() {
			m.o.Log.Info("cannot send checkpoints to a steward; will retry", "shard", shard, "steward", call.To.ID, "err", err)
			return
		}
		call.confirm(now)
	}
}
