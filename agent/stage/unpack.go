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
	"idlegrid/jobs/record"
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
	sources := make([]jobs.Blob, len(ranges))
	for i, r := range ranges {
		sources[i] = r.Blob
	}
	if err := retryAfterVerifying(ctx, u.dir, sources, func() (bool, error) { return u.store(ctx, file, ranges) }); err != nil {
		return "", err
	}
	return u.dir.Path(file.Digest)
}

// retryAfterVerifying calls rebuild, and again if that reports a mismatch, which damage to one of its sources may have caused.
// A second mismatch is the job's fault.
func retryAfterVerifying(ctx context.Context, dir *blobs.Dir, sources []jobs.Blob, rebuild func() (mismatch bool, err error)) error {
	mismatch, err := rebuild()
	if !mismatch {
		return err
	}
	for _, b := range sources { // Verify deletes a damaged blob, which the second attempt fetches again.
		if err := dir.Verify(ctx, b.Digest); err != nil && jobs.KindOf(err) != jobs.NotFound && jobs.KindOf(err) != jobs.Corrupt {
			return err
		}
	}
	if mismatch, err = rebuild(); mismatch {
		return unusable(err)
	}
	return err
}

// store rebuilds a file. It reports a mismatch if the ranges were fetched but have another digest.
func (u *unpacker) store(ctx context.Context, file jobs.Blob, ranges []manifest.Range) (mismatch bool, err error) {
	var openErr error
	parts := make([]record.Content, len(ranges))
	for i, r := range ranges {
		parts[i] = record.Content{Size: r.Size, Open: func() (part io.ReadCloser, _ error) {
			part, openErr = u.open(ctx, r)
			return part, openErr
		}}
	}
	r := record.Concatenate(parts).Reader()
	// If another job has this file, Put still reads the ranges: naming a digest must not give access to it.
	err = u.dir.Put(blobs.Claim{Job: u.job, Kind: blobs.Unpacked}, file, blobs.Until(ctx, r))
	return jobs.KindOf(err) == jobs.Corrupt && openErr == nil, errors.Join(err, r.Close())
}

func (u *unpacker) open(ctx context.Context, r manifest.Range) (io.ReadCloser, error) {
	if !u.plan.IsShared(r.Blob) {
		defer u.dir.Pin(u.job, r.Blob.Digest)() // Afterwards the blob may be evicted, so a split file needs little extra space.
	}
	path, err := u.fetch(ctx, r.Blob)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, r.Offset, r.Size), file}, nil
}
