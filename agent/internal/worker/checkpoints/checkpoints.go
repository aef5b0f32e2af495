// Package checkpoints saves the state of long units, so that another run can resume from it.
//
// Each checkpoint is stored locally and at its holders. A signed reference to it, a records.Note with the holders' receipts, is
// written to disk and announced to two stewards: the one that granted the lease and a backup, because that steward and this
// agent may fail together. Nothing waits for a checkpoint, except a shutdown.
//
// The agent that leases the unit next gets the references from its steward. It verifies them, fetches the parts, and resumes
// from the newest valid checkpoint, or starts over. A steward can hide checkpoints or offer old ones, but cannot forge any.
//
// Checkpoints are deleted when their unit is in a durable report, a steward reports it as closed, or its job ends. The worker also
// discards them after a failed trial, unless a PC with more memory may resume the unit.
//
// Only the worker's goroutine may use a Manager.
package checkpoints

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// WorthSaving is the least work for which a checkpoint is made out of turn.
	WorthSaving = 10 * time.Second
	// generations is how many checkpoints of a unit are kept.
	generations = 2
	// maxOffered bounds the references that are read from one reply.
	maxOffered = 256
)

// Replicator copies checkpoints to other agents, and deletes them there.
type Replicator interface {
	// PlaceCheckpoint stores the parts of a checkpoint at the members that should hold it.
	PlaceCheckpoint(ctx context.Context, p blobs.Parts, members []peer.Member) ([]record.Envelope, error)
	// Release deletes this agent's checkpoints of some units, locally and at the given members.
	Release(ctx context.Context, job jobs.JobID, units []uint64, at []peer.Member) error
}

// Options are the dependencies of a Manager.
type Options struct {
	Self  jobs.AgentID
	Key   ed25519.PrivateKey
	Chain func() [][]byte
	// Scratch is the folder in which the executor writes checkpoints; empty: none are made.
	Scratch    string
	Store      *records.Store
	Dir        *blobs.Dir
	Disk       func() error // why nothing can be written; nil if it can
	Replicator Replicator
	// Fetch downloads and verifies a blob, and returns its path. sources may have it, besides its usual holders.
	Fetch func(ctx context.Context, job records.Job, claim blobs.Claim, b jobs.Blob, sources ...jobs.AgentID) (string, error)
	// OnStored counts the new bytes of a checkpoint. Background tasks call it.
	OnStored func(job records.Job, bytes int64)
	Stewards *link.Stewards
	Loop     *loop.Loop
	Log      *slog.Logger
}

// Manager tracks this agent's checkpoints, and those that stewards have offered.
type Manager struct {
	o Options
	// transfers bounds the background tasks. It outlives the worker's context, so that a shutdown can save last checkpoints.
	transfers       context.Context
	cancelTransfers context.CancelFunc

	shards map[jobs.ShardID]*Shard
	own    map[jobs.UnitID]*saved // of units that are open as far as this agent knows, leased or not

	toDelete []jobs.UnitID
	// undeleted has the units whose references are still on disk, because the disk refused the deletion.
	undeleted []jobs.UnitID
}

// Shard is the manager's state for one shard. Set the exported fields, and pass it to OpenShard.
type Shard struct {
	ID      jobs.ShardID
	Job     records.Job
	Runtime string
	Leases  *lease.Table
	Link    *link.Link
	Key     *confidential.Key // of a confidential job; set before any of its units runs

	offered  map[uint64][]*records.Note // by leased unit; not verified
	backupAt time.Time                  // the next announcement to the backup steward
	// withdrawals are the discarded checkpoints that a steward has yet to learn of.
	withdrawals map[withdrawal]bool
}

// saved is this agent's checkpoints of one unit.
type saved struct {
	shard     jobs.ShardID
	notes     []*records.Note // newest first, at least one
	announced map[jobs.AgentID]announcement
	// superseded means that the unit resumed from another agent's newer checkpoint. These must not be announced as its latest.
	superseded bool
}

// New returns a Manager. Call Load before using it.
func New(o Options) *Manager {
	m := &Manager{o: o, shards: map[jobs.ShardID]*Shard{}, own: map[jobs.UnitID]*saved{}}
	m.transfers, m.cancelTransfers = context.WithCancel(context.Background())
	return m
}

// Load reads the references that this agent stored before it restarted.
func (m *Manager) Load() {
	notes, err := m.o.Store.Notes()
	if err != nil {
		m.o.Log.Warn("cannot read the references of checkpoints", "err", err)
	}
	slices.SortFunc(notes, (*records.Note).Newer)
	for _, n := range notes {
		unit := n.UnitID()
		job, err := m.o.Store.Job(n.Job)
		if errors.Is(err, records.ErrRead) {
			m.o.Log.Warn("cannot read the job of a checkpoint; keeping the checkpoint", "job", n.Job, "err", err)
			continue
		}
		if err != nil && !m.o.Store.MayReturn(n.Job) || n.Author != m.o.Self || err == nil && n.Unit >= job.Manifest.Units {
			m.toDelete = append(m.toDelete, unit) // Its job has ended, or this agent has a new key.
			continue
		}
		if m.own[unit] == nil {
			m.own[unit] = &saved{} // OpenShard sets its shard.
		}
		m.own[unit].notes = append(m.own[unit].notes, n)
	}
}

// Step starts the announcements and deletions that are due.
func (m *Manager) Step(now time.Time) {
	for unit, own := range m.own {
		switch s := m.shards[own.shard]; {
		case s == nil && !m.o.Store.MayReturn(unit.Job) && !m.o.Store.IsRunnable(unit.Job):
			m.Delete(unit)
		// No steward hears of superseded checkpoints, so none would ever say that their unit is closed.
		case s != nil && own.superseded && !s.Leases.Has(s.Job.Manifest.BundleOf(unit.Unit)):
			m.Delete(unit)
		}
	}
	m.announceToBackups(now)
	m.startDeletions()
}

// CancelTransfers cancels all background tasks, for a shutdown.
func (m *Manager) CancelTransfers() { m.cancelTransfers() }

// OpenShard registers a shard. If there are checkpoints from before a restart, its steward gets them soon.
func (m *Manager) OpenShard(s *Shard, now time.Time) {
	m.shards[s.ID], s.withdrawals = s, map[withdrawal]bool{}
	for unit, own := range m.own {
		if job := s.Job.Manifest; unit.Job == s.ID.Job {
			own.shard, own.announced = jobs.ShardID{Job: unit.Job, Shard: job.ShardOf(job.BundleOf(unit.Unit))}, nil
		}
	}
	if len(m.unannounced(s, jobs.AgentID{}, now)) > 0 {
		s.Link.MarkChanged()
	}
}

// CloseShard deletes the checkpoints of a shard whose job has ended. If it has only expired, Step deletes them once that is
// certain.
func (m *Manager) CloseShard(s *Shard) {
	delete(m.shards, s.ID)
	if m.o.Store.MayReturn(s.ID.Job) {
		return
	}
	for unit, own := range m.own {
		if own.shard == s.ID {
			m.Delete(unit)
		}
	}
}

// Receive takes a steward's reply after its leases are accepted. It remembers the checkpoints offered for leased units, and
// deletes this agent's checkpoints of units that the steward calls closed, unless they are still leased.
func (m *Manager) Receive(s *Shard, reply *gridv1.ExchangeReply, now time.Time) {
	job := s.Job.Manifest
	leased := func(unit uint64) bool { return s.Leases.Has(job.BundleOf(unit)) }
	for _, p := range reply.GetCheckpoints()[:min(len(reply.GetCheckpoints()), maxOffered)] {
		n, err := records.ReadNote(p)
		if err != nil {
			m.o.Log.Info("a steward sent an unreadable checkpoint reference", "shard", s.ID, "steward", s.Link.Steward(), "err", err)
			continue
		}
		if n.Job != s.ID.Job || n.Unit >= job.Units || n.Ahead(job, now) || !leased(n.Unit) || len(s.offered[n.Unit]) >= generations {
			continue
		}
		if s.offered == nil {
			s.offered = map[uint64][]*records.Note{}
		}
		s.offered[n.Unit] = append(s.offered[n.Unit], n)
	}
	for _, unit := range reply.GetSettled()[:min(len(reply.GetSettled()), steward.MaxNotes)] {
		if unit < job.Units && !leased(unit) {
			m.Delete(jobs.UnitID{Job: s.ID.Job, Unit: unit})
		}
	}
}

// HasOffers reports whether a leased unit of the shard may resume from another agent's checkpoint.
func (s *Shard) HasOffers() bool { return len(s.offered) > 0 }

// ForgetOffers forgets the checkpoints offered for a bundle that is no longer leased.
func (s *Shard) ForgetOffers(bundle uint64) {
	maps.DeleteFunc(s.offered, func(unit uint64, _ []*records.Note) bool { return s.Job.Manifest.BundleOf(unit) == bundle })
}

// record takes a run's newest checkpoints. The stewards get them soon, so that a crash of this agent loses little.
func (m *Manager) record(sv *Saver, notes []*records.Note) {
	switch {
	case len(notes) == 0:
	case m.shards[sv.shard.ID] != sv.shard || sv.finished && m.own[sv.unit] == nil:
		m.toDelete = append(m.toDelete, sv.unit)
	case sv.finished: // The result does not mention this checkpoint. The earlier ones stay until the result is durable.
	default:
		if m.own[sv.unit] == nil {
			m.own[sv.unit] = &saved{shard: sv.shard.ID}
		}
		own := m.own[sv.unit]
		own.notes, own.superseded = notes, false
		sv.shard.Link.MarkChanged()
		sv.shard.backupAt = time.Time{}
	}
}
