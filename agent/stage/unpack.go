package stage

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sync/semaphore"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// Unpacking extends a Fetch that stores a job's blobs in dir, so that it also supplies packed and split files. It fetches the
// blobs that hold such a file, and stores the file beside them.
func Unpacking(p *plan.Plan, dir *blobs.Dir, job jobs.JobID, fetch Fetch) Fetch {
	u := &unpacker{plan: p, dir: dir, job: job, fetch: fetch, joining: semaphore.NewWeighted(1)}
	return u.file
}

type unpacker struct {
	plan  *plan.Plan
	dir   *blobs.Dir
	job   jobs.JobID
	fetch Fetch
	// joining admits one split file at a time. Units that need the same file would otherwise each reserve space for it.
	joining *semaphore.Weighted
}

func (u *unpacker) file(ctx context.Context, file jobs.Blob) (string, error) {
	ranges := u.plan.Ranges(file)
	if len(ranges) > 1 && !u.dir.Vouches(u.job, file.Digest) {
		if err := u.joining.Acquire(ctx, 1); err != nil {
			return "", context.Cause(ctx)
		}
		defer u.joining.Release(1)
	}
	if ranges == nil || u.dir.Vouches(u.job, file.Digest) {
		return u.fetch(ctx, file)
	}
	mismatch, err := u.store(ctx, file, ranges)
	if mismatch { // Verify deletes a damaged blob, which the second attempt fetches again.
		for _, r := range ranges {
			if err := u.dir.Verify(ctx, r.Blob.Digest); err != nil && jobs.KindOf(err) != jobs.NotFound && jobs.KindOf(err) != jobs.Corrupt {
				return "", err
			}
		}
		if mismatch, err = u.store(ctx, file, ranges); mismatch {
			return "", unusable(err) // The job's index is wrong.
		}
	}
	if err != nil {
		return "", err
	}
	return u.dir.Path(file.Digest)
}

// store rebuilds a file. It reports a mismatch if the ranges were read but have another digest.
func (u *unpacker) store(ctx context.Context, file jobs.Blob, ranges []manifest.Range) (mismatch bool, err error) {
	r := &rangeReader{ranges: ranges, open: func(b jobs.Blob) (*os.File, error) {
		if !u.plan.IsShared(b) {
			defer u.dir.Pin(u.job, b.Digest)() // Afterwards the blob may be evicted, so a split file needs little extra space.
		}
		path, err := u.fetch(ctx, b)
		if err != nil {
			return nil, err
		}
		return os.Open(path)
	}}
	// If another job has this file, Put still reads the ranges: naming a digest must not give access to it.
	err = u.dir.Put(blobs.Claim{Job: u.job, Kind: blobs.Unpacked}, file, blobs.Until(ctx, r))
	return jobs.KindOf(err) == jobs.Corrupt && r.err == nil, errors.Join(err, r.Close())
}

// rangeReader reads ranges one after another, and has at most one blob open.
type rangeReader struct {
	ranges []manifest.Range
	open   func(jobs.Blob) (*os.File, error)
	file   *os.File
	rest   io.Reader // of the current range
	err    error     // of open
}

func (r *rangeReader) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if r.file == nil {
			if len(r.ranges) == 0 {
				return 0, io.EOF
			}
			next := r.ranges[0]
			if r.file, r.err = r.open(next.Blob); r.err != nil {
				return 0, r.err
			}
			r.ranges, r.rest = r.ranges[1:], io.NewSectionReader(r.file, next.Offset, next.Size)
		}
		if n, err = r.rest.Read(p); errors.Is(err, io.EOF) {
			err = r.Close()
		}
	}
	return n, err
}

func (r *rangeReader) Close() error {
	file := r.file
	if r.file = nil; file == nil {
		return nil
	}
	return file.Close()
}
