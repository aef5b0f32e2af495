package checkpoints

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// placeTimeout ends the upload of a checkpoint that makes no progress.
	placeTimeout = 2 * time.Minute
	// smallPart is the size up to which a part is stored locally even during a shutdown, because that takes no time.
	smallPart = 16 << 20
)

// writer is the state of storing a run's checkpoints. One is stored at a time. Of those that arrive meanwhile only the newest
// is kept, so a slow network makes checkpoints less frequent, but not older.
//
// The first file of a checkpoint is its base, a complete state. Later checkpoints may name the same base and add changes.
type writer struct {
	// baseLost tells the executor that the base is gone, so that the next checkpoint must be complete.
	baseLost atomic.Bool

	mu           sync.Mutex           // guards the fields below
	current      *executor.Checkpoint // being stored; nil: none
	next         *executor.Checkpoint // waits for current
	unstoredBase []executor.CheckpointFile
	closed       bool

	notes    []*records.Note // this agent's checkpoints of the unit, newest first
	attempts int
	storedAt time.Time // of this run's newest checkpoint
}

func (w *writer) isBusy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current != nil
}

// olderNotes returns the references that stay when one more is added.
func (w *writer) olderNotes() []*records.Note {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.notes[:min(len(w.notes), generations-1)]
}

// save receives a checkpoint from the executor.
func (sv *Saver) save(c executor.Checkpoint) {
	c.Sequence += sv.sequenceOffset
	w := &sv.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.current == nil {
		w.current = &c
		sv.m.o.Loop.Go(func() loop.Event { return sv.storeAll(&c) })
		return
	}
	if w.next != nil {
		sv.removeFiles(w.next.Files, slices.Concat(c.Files, w.current.Files, w.unstoredBase))
	}
	w.next = &c
}

// storeAll stores a checkpoint, and those that arrive meanwhile.
func (sv *Saver) storeAll(c *executor.Checkpoint) loop.Event {
	var notes []*records.Note
	for c != nil {
		stored, err := sv.store(c)
		if err != nil {
			sv.m.o.Log.Info("cannot store a checkpoint", "unit", sv.unit, "sequence", c.Sequence, "err", err)
		}
		sv.writer.baseLost.Store(errors.Is(err, fs.ErrNotExist))
		notes, c = sv.advance(stored, err)
	}
	return func(now time.Time) {
		if account := sv.afterStore; account != nil && !sv.writer.isBusy() {
			sv.afterStore = nil
			account(now)
		}
		sv.m.record(sv, notes)
	}
}

// advance records the result of storing the current checkpoint. It returns the unit's references and the next checkpoint.
func (sv *Saver) advance(stored []*records.Note, err error) (notes []*records.Note, next *executor.Checkpoint) {
	w := &sv.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	obsolete := slices.Concat(w.current.Files, w.unstoredBase)
	w.unstoredBase = nil
	if err != nil && (w.next != nil || !w.closed) {
		w.unstoredBase = w.current.Files[:1] // Later checkpoints name it again.
	}
	sv.removeFiles(obsolete, w.unstoredBase)
	if w.attempts++; stored != nil {
		w.notes, w.storedAt = stored, time.Now()
	}
	w.current, w.next = w.next, nil
	return w.notes, w.current
}

// store copies a checkpoint to the local store and its holders, and writes its reference to disk. It returns the unit's
// references, newest first; these are valid even if writing them failed. A checkpoint without holders is still useful while
// this agent is online.
func (sv *Saver) store(c *executor.Checkpoint) ([]*records.Note, error) {
	o := &sv.m.o
	checkpoint := &record.Checkpoint{
		Job: sv.unit.Job, Unit: sv.unit.Unit, Attempt: sv.attempt, Sequence: c.Sequence, CPU: c.CPU,
		Runtime: sv.shard.Runtime, Lineage: sv.lineage,
	}
	var newBytes int64
	for i, f := range c.Files {
		stored, isNew, err := sv.storePart(f, i == 0)
		if err != nil {
			return nil, err
		}
		if isNew {
			newBytes += stored.Size
		}
		checkpoint.Parts = append(checkpoint.Parts, stored)
	}
	o.OnStored(sv.shard.Job, newBytes)

	older := sv.writer.olderNotes()
	parts := blobs.Parts{Unit: sv.unit, Blobs: checkpoint.Parts}
	for _, n := range older {
		for _, b := range n.Parts {
			parts.Keep = append(parts.Keep, b.Digest)
		}
		parts.Receipts = append(parts.Receipts, n.Receipts()...)
	}
	ctx, cancel := blobs.WithStallTimeout(sv.m.transfers, placeTimeout)
	defer cancel()
	receipts, err := o.Replicator.PlaceCheckpoint(ctx, parts, o.Stewards.Members())
	if err != nil {
		o.Log.Info("a checkpoint has no holders but this agent", "unit", sv.unit, "err", err)
	}
	note, err := records.NewNote(checkpoint, receipts, o.Key, o.Chain())
	if err != nil {
		return nil, err
	}
	notes := append([]*records.Note{note}, older...)
	return notes, o.Store.SaveNotes(sv.unit, notes...)
}

// storePart returns the blob under which a part is now in the local store, and whether that was missing.
func (sv *Saver) storePart(part executor.CheckpointFile, isBase bool) (stored jobs.Blob, isNew bool, err error) {
	if sv.encryption != nil {
		return sv.storeEncrypted(part, isBase)
	}
	isNew, err = sv.storeLocally(part)
	return part.Blob, isNew, err
}

// storeLocally copies a part into the blob store, and reports whether it was missing. An earlier checkpoint's base is not.
func (sv *Saver) storeLocally(part executor.CheckpointFile) (isNew bool, err error) {
	dir := sv.m.o.Dir
	if err := dir.Keep(sv.claim(), part.Blob); jobs.KindOf(err) != jobs.NotFound {
		return false, err
	}
	f, source, err := sv.openPart(part)
	if err != nil {
		return false, err
	}
	defer f.Close()
	return true, dir.Put(sv.claim(), part.Blob, source)
}

// openPart returns a part's file, and a reader of it that a shutdown interrupts unless the part is small.
func (sv *Saver) openPart(part executor.CheckpointFile) (*os.File, io.Reader, error) {
	f, err := os.Open(part.Path)
	if part.Blob.Size > smallPart {
		return f, blobs.Until(sv.m.transfers, f), err
	}
	return f, f, err
}

// removeFiles removes files from the scratch folder, except those that are still needed.
func (sv *Saver) removeFiles(files, needed []executor.CheckpointFile) {
	for _, f := range files {
		if filepath.Dir(f.Path) != filepath.Clean(sv.m.o.Scratch) || slices.Contains(needed, f) {
			continue
		}
		if err := os.Remove(f.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			sv.m.o.Log.Warn("cannot remove a checkpoint's file", "err", err)
		}
	}
}

// Close removes the run's files from the scratch folder, now or when its last checkpoint is stored.
func (sv *Saver) Close() {
	w := &sv.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed = true; w.current == nil {
		sv.removeFiles(w.unstoredBase, nil)
	}
}
