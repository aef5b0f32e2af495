package worker

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
)

// maxScratchInputs bounds the bytes of one unit's files in the scratch folder, which the disk quota does not cover.
const maxScratchInputs = 64 << 20

// unitFiles supplies the own files of one unit. Of packed files it copies only the ranges, to temporary files that need no disk
// sync. The others are pinned in the blob store while the unit runs, so a job's files need not fit on this machine all at once.
type unitFiles struct {
	worker *Worker
	job    records.Job
	plan   *plan.Plan

	mu     sync.Mutex // guards the fields below
	paths  []string
	bytes  int64
	unpins []func()
}

// before returns a Fetch that tries to copy a range first. fetch, which stores whole blobs, supplies everything else: other files,
// those beyond maxScratchInputs, and those whose holders are all too old to serve ranges. It also reports any lasting fault.
func (f *unitFiles) before(fetch stage.Fetch) stage.Fetch {
	return func(ctx context.Context, file jobs.Blob) (string, error) {
		if f.plan.IsShared(file) { // A unit's own file may have the content of a shared one.
			return fetch(ctx, file)
		}
		if ranges := f.plan.Ranges(file); len(ranges) == 1 && f.reserve(file.Size) {
			path, err := f.copyRange(ctx, blobs.Range{Within: ranges[0].Blob.Digest, Offset: ranges[0].Offset, Content: file})
			if err == nil || ctx.Err() != nil {
				return path, err
			}
			f.worker.log.Debug("cannot copy a range; fetching its whole blob", "job", f.job.ID, "err", err)
		}
		f.pin(file)
		return fetch(ctx, file)
	}
}

func (f *unitFiles) pin(file jobs.Blob) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unpins = append(f.unpins, f.worker.o.Storage.Dir.Pin(f.job.ID, file.Digest))
}

func (f *unitFiles) reserve(size int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.worker.o.Storage.Scratch == "" || f.bytes+size > maxScratchInputs {
		return false
	}
	f.bytes += size
	return true
}

func (f *unitFiles) copyRange(ctx context.Context, r blobs.Range) (string, error) {
	o := &f.worker.o
	file, err := os.CreateTemp(o.Storage.Scratch, "input-")
	if err != nil {
		return "", err
	}
	f.mu.Lock()
	f.paths = append(f.paths, file.Name())
	f.mu.Unlock()
	if !o.Storage.Dir.Holds(f.job.ID, r.Within) {
		defer f.worker.beginDownload(r.Content.Size)()
	}
	attempts := 0
	remote, err := o.Storage.Blobs.CopyRange(ctx, f.job.ID, r, func() []peer.Member { return f.holdersFirst(r.Within) }, func() (io.Writer, error) {
		if attempts++; attempts == 1 {
			return file, nil
		}
		return io.NewOffsetWriter(file, 0), file.Truncate(0)
	})
	if err := errors.Join(err, file.Close()); err != nil {
		return "", err
	}
	if remote {
		o.Hooks.Moved(f.job, r.Content.Size, 0)
	}
	return file.Name(), os.Chtimes(file.Name(), time.Time{}, blobs.FileTime())
}

// holdersFirst returns the members to ask for a range. Unlike a shared file, a pack is rarely on any agent but its holders.
func (f *unitFiles) holdersFirst(pack jobs.Digest) []peer.Member {
	members := f.worker.o.Pool.Members()
	self := f.worker.o.Author.ID
	holders := peer.Holders(pack, members, peer.Copies)
	isHolder := func(m peer.Member) bool {
		return slices.ContainsFunc(holders, func(h peer.Member) bool { return h.ID == m.ID })
	}
	var first, others []peer.Member
	for _, m := range peer.Sources(self, pack, members) {
		if isHolder(m) {
			first = append(first, m)
		} else {
			others = append(others, m)
		}
	}
	return append(first, others...)
}

// release is called after the unit has ended.
func (f *unitFiles) release() {
	for _, unpin := range f.unpins {
		unpin()
	}
	for _, path := range f.paths {
		if err := durable.RetryWhileOpen(func() error { return os.Remove(path) }); err != nil {
			f.worker.log.Warn("cannot delete a unit's input; the next start of the agent will", "job", f.job.ID, "err", err)
		}
	}
}
