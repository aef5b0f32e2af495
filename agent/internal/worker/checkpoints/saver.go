package checkpoints

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
)

// fetchTimeout bounds the search for a checkpoint, and the time by which its download may exceed the work that it saves.
const fetchTimeout = 5 * time.Minute

var errInvalid = errors.New("the checkpoint is for another unit, too large, or from outside the job's group")

// Saver resumes one run of a unit from a checkpoint, and stores the checkpoints that the run makes.
type Saver struct {
	m       *Manager
	shard   *Shard
	unit    jobs.UnitID
	attempt uint32

	candidates   []*records.Note // to resume from, the best first; not verified
	lastSequence uint64          // the highest of any known checkpoint of the unit
	saveNow      chan struct{}

	// Run sets these before the unit starts.
	lineage        record.Lineage
	sequenceOffset uint64 // added to the executor's sequence numbers

	encryption *encryption // nil: the job is not confidential
	live       liveState
	writer     writer

	// These belong to the worker's goroutine.
	finished   bool // the unit has a result, so later checkpoints are useless
	afterStore func(now time.Time)
}

// liveState is written by the run's goroutines and read by the worker's.
type liveState struct {
	progress atomic.Uint64 // the bits of the fraction that the program reports; NaN: none
	resumed  atomic.Bool
	fetching atomic.Bool
}

// NewSaver returns the Saver of a unit that is about to run, or nil if the unit gets no checkpoints.
func (m *Manager) NewSaver(s *Shard, u lease.Unit) *Saver {
	if s.Job.Manifest.CheckpointEvery() == 0 || m.o.Scratch == "" {
		return nil
	}
	sv := &Saver{
		m: m, shard: s, unit: jobs.UnitID{Job: s.ID.Job, Unit: u.Number}, attempt: u.Bundle.Attempt,
		candidates: slices.Clone(s.offered[u.Number]), saveNow: make(chan struct{}, 1),
	}
	sv.live.progress.Store(math.Float64bits(math.NaN()))
	if s.Key != nil {
		sv.encryption = &encryption{key: s.Key, stored: map[jobs.Blob]jobs.Blob{}}
	}
	own := m.own[sv.unit]
	if own != nil {
		sv.writer.notes = slices.Clone(own.notes)
		sv.candidates = append(sv.candidates, own.notes...)
	}
	for _, n := range sv.candidates {
		sv.lastSequence = max(sv.lastSequence, n.Sequence)
	}
	sv.candidates = slices.DeleteFunc(sv.candidates, func(n *records.Note) bool { return n.Attempt != sv.attempt || n.Runtime != s.Runtime })
	slices.SortFunc(sv.candidates, (*records.Note).Newer)
	sv.candidates = slices.CompactFunc(sv.candidates, (*records.Note).Same)
	if own != nil && len(sv.candidates) > 0 {
		own.superseded = !slices.ContainsFunc(own.notes, sv.candidates[0].Same)
	}
	return sv
}

// Run calls run to resume the unit from its newest valid checkpoint, or else to start it from the beginning. It is for the
// slot's goroutine.
func (sv *Saver) Run(ctx context.Context, u *executor.Unit, run func() (executor.Result, error)) (executor.Result, error) {
	job, log := sv.shard.Job.Manifest, sv.m.o.Log
	u.Save, u.Interval, u.Now, u.Folder = sv.save, job.CheckpointEvery(), sv.saveNow, sv.m.o.Scratch
	u.Lost = sv.writer.baseLost.Load
	u.Progress = func(fraction float64) { sv.live.progress.Store(math.Float64bits(fraction)) }
	// The references may be useless on purpose. This limit leaves time to start over before the lease is overdue.
	fetching, cancel := context.WithTimeout(ctx, fetchTimeout+job.Timeout)
	defer cancel()
	defer sv.removeDecrypted()
	for _, n := range sv.candidates {
		checkpoint, err := sv.fetch(fetching, n)
		if err == nil {
			u.Resume, sv.lineage = checkpoint, n.Lineage.After(n.Author, n.CPU)
			sv.live.resumed.Store(true)
			log.Info("a unit resumes from a checkpoint", "unit", sv.unit, "cpu", n.CPU, "sequence", n.Sequence, "author", n.Author)
			// The holders of that checkpoint may be about to shut down, as its author did.
			early := time.AfterFunc(WorthSaving, sv.SaveNow)
			var result executor.Result
			result, err = run()
			early.Stop()
			if !errors.As(err, new(*executor.ResumeError)) {
				return result, err
			}
		}
		sv.removeDecrypted()
		if ctx.Err() != nil {
			return executor.Result{}, context.Cause(ctx)
		}
		log.Warn("a unit cannot resume from a checkpoint; trying the previous one", "unit", sv.unit, "sequence", n.Sequence,
			"author", n.Author, "err", err)
	}
	u.Resume, sv.lineage, sv.sequenceOffset = nil, nil, sv.lastSequence
	sv.live.resumed.Store(false)
	return run()
}

// fetch verifies a reference and downloads the checkpoint's parts.
func (sv *Saver) fetch(ctx context.Context, n *records.Note) (*executor.Checkpoint, error) {
	sv.live.fetching.Store(true)
	defer sv.live.fetching.Store(false)
	o := &sv.m.o
	if n.UnitID() != sv.unit || n.Bytes() > 2*record.MaxCheckpointBytes || !sv.shard.Job.Manifest.Group.Admits(n.Author) {
		return nil, errInvalid
	}
	if err := o.Store.VerifyNote(n, time.Now()); err != nil {
		return nil, err
	}
	// A download that takes longer than the saved work is not worth waiting for.
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout+n.CPU)
	defer cancel()
	ctx, stop := blobs.WithStallTimeout(ctx, fetchTimeout)
	defer stop()
	checkpoint := &executor.Checkpoint{CPU: n.CPU, Sequence: sv.lastSequence}
	sources := slices.Concat(n.Holders, []jobs.AgentID{n.Author}, likelyHolders(sv.unit, o.Stewards.Members()))
	for _, b := range n.Parts {
		path, err := o.Fetch(ctx, sv.shard.Job, sv.claim(), b, sources...)
		part := executor.CheckpointFile{Blob: b, Path: path}
		if err == nil && sv.encryption != nil {
			part, err = sv.decrypt(ctx, part)
		}
		if err != nil {
			return nil, err
		}
		checkpoint.Files = append(checkpoint.Files, part)
	}
	return checkpoint, nil
}

func (sv *Saver) claim() blobs.Claim {
	return blobs.Claim{Job: sv.unit.Job, Kind: blobs.Checkpoint, Author: sv.m.o.Self, Unit: sv.unit.Unit}
}

// SaveNow asks the unit for a checkpoint at once. Any goroutine may call it.
func (sv *Saver) SaveNow() {
	await.Wake(sv.saveNow)
}

// Lineage returns the runs from whose checkpoints this one resumed. It is valid after Run has returned.
func (sv *Saver) Lineage() record.Lineage { return sv.lineage }

// Status describes a run's checkpoints.
type Status struct {
	Fetching bool    // a checkpoint is being downloaded, and the unit has not started
	Resumed  bool    // the unit resumed from a checkpoint
	Progress float64 // the fraction that the program reports as done; NaN: none
	Attempts int     // checkpoints of this run that were stored, or failed to be

	// These describe the run's newest stored checkpoint, and are zero without one.
	StoredAt time.Time
	CPU      time.Duration
	Bytes    int64
}

// Status returns the current status. A nil Saver has no checkpoints.
func (sv *Saver) Status() Status {
	if sv == nil {
		return Status{Progress: math.NaN()}
	}
	s := Status{Fetching: sv.live.fetching.Load(), Resumed: sv.live.resumed.Load(), Progress: math.Float64frombits(sv.live.progress.Load())}
	w := &sv.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.Attempts, s.StoredAt = w.attempts, w.storedAt; !w.storedAt.IsZero() {
		s.CPU, s.Bytes = w.notes[0].CPU, w.notes[0].Bytes()
	}
	return s
}

// Finished records that the unit has a result.
func (sv *Saver) Finished() { sv.finished = true }

// Interrupted calls report with the account of a run that ended without a result. If a checkpoint is still being stored, the
// call waits for it, because that checkpoint decides how much of the work is lost.
func (sv *Saver) Interrupted(cpu time.Duration, now time.Time, report func(record.LostRun, time.Time)) {
	account := func(now time.Time) {
		report(record.LostRun{Unit: sv.unit.Unit, Attempt: sv.attempt, CPU: cpu, Lineage: sv.lineage, Kept: sv.Status().CPU}, now)
	}
	if sv.writer.isBusy() {
		sv.afterStore = account
	} else {
		account(now)
	}
}
