package checkpoints

import (
	"slices"
	"time"

	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// maxDeletedAtOnce bounds the units of one call to the holders.
const maxDeletedAtOnce = 64

// Delete schedules the deletion of this agent's checkpoints of a unit, if it has any.
func (m *Manager) Delete(unit jobs.UnitID) {
	if m.own[unit] != nil {
		m.toDelete = append(m.toDelete, unit)
	}
}

// Discard deletes the checkpoints of a run whose failure is not reported, because they may be its cause. That failure is not in
// the stewards' ledgers, so the next announcements withdraw the references.
func (sv *Saver) Discard() {
	sv.Finished()
	if sv.m.own[sv.unit] == nil {
		return
	}
	sv.m.Delete(sv.unit)
	sv.m.startDeletions() // Neither the next announcement nor the next run may see them.
	s := sv.shard
	s.withdrawals[withdrawal{unit: sv.unit.Unit}] = true
	s.withdrawals[withdrawal{unit: sv.unit.Unit, atBackup: true}] = true
	s.Link.MarkChanged()
	s.backupAt = time.Time{}
}

func (m *Manager) startDeletions() {
	for job, all := range unitsByJob(m.toDelete) {
		for units := range slices.Chunk(all, maxDeletedAtOnce) {
			holders := m.forget(job, units)
			m.o.Loop.Go(func() loop.Event {
				deleted := m.deleteReferences(job, units) // This comes first, because holders may be slow to answer.
				m.deleteAtHolders(job, units, holders)
				return deleted
			})
		}
	}
	m.toDelete = nil
}

func unitsByJob(units []jobs.UnitID) map[jobs.JobID][]uint64 {
	if len(units) == 0 {
		return nil
	}
	byJob := map[jobs.JobID][]uint64{}
	for _, u := range units {
		byJob[u.Job] = append(byJob[u.Job], u.Unit)
	}
	return byJob
}

// forget removes units from the index, and returns the holders that signed receipts for their checkpoints.
func (m *Manager) forget(job jobs.JobID, units []uint64) (holders []jobs.AgentID) {
	for _, unit := range units {
		id := jobs.UnitID{Job: job, Unit: unit}
		if own := m.own[id]; own != nil {
			for _, n := range own.notes {
				holders = append(holders, n.Holders...)
			}
			delete(m.own, id)
		}
	}
	return holders
}

// likelyHolders returns the agents that should hold a unit's checkpoints now. Repair may have given them copies that no
// reference mentions.
func likelyHolders(unit jobs.UnitID, members []peer.Member) []jobs.AgentID {
	return lists.Map(peer.CheckpointHolders(unit, members, 2*peer.CheckpointCopies), func(m peer.Member) jobs.AgentID { return m.ID })
}

func (m *Manager) deleteAtHolders(job jobs.JobID, units []uint64, holders []jobs.AgentID) {
	members := m.o.Stewards.Members()
	for _, unit := range units {
		holders = append(holders, likelyHolders(jobs.UnitID{Job: job, Unit: unit}, members)...)
	}
	at := slices.DeleteFunc(slices.Clone(members), func(member peer.Member) bool { return !slices.Contains(holders, member.ID) })
	if err := m.o.Replicator.Release(m.transfers, job, units, at); err != nil {
		m.o.Log.Info("cannot delete checkpoints at a holder; they stay until the job ends", "job", job, "err", err)
	}
}

// deleteReferences removes the references of units from the disk. Those that a full disk keeps are left for RetryDeletions.
func (m *Manager) deleteReferences(job jobs.JobID, units []uint64) loop.Event {
	var undeleted []jobs.UnitID
	for _, unit := range units {
		id := jobs.UnitID{Job: job, Unit: unit}
		if err := m.o.Store.SaveNotes(id); err != nil {
			m.o.Log.Info("cannot delete the reference of a checkpoint; will retry", "unit", id, "err", err)
			undeleted = append(undeleted, id)
		}
	}
	return func(time.Time) { m.undeleted = append(m.undeleted, undeleted...) }
}

// RetryDeletions deletes the references that a full disk kept, once the disk is writable again. It skips units with new
// checkpoints, whose references have replaced the old ones.
func (m *Manager) RetryDeletions() {
	if len(m.undeleted) == 0 || m.o.Disk() != nil {
		return
	}
	stale := slices.DeleteFunc(m.undeleted, func(u jobs.UnitID) bool { return m.own[u] != nil })
	m.undeleted = nil
	for job, units := range unitsByJob(stale) {
		m.o.Loop.Go(func() loop.Event { return m.deleteReferences(job, units) })
	}
}
