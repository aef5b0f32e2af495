package stage

import (
	"context"
	"errors"
	"io"
	"os"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// Unpacking extends a Fetch that stores a job's blobs in dir, so that it also supplies packed and split files. It fetches the
// blobs that hold such a file, and stores the file beside them.
func Unpacking(p *plan.Plan, dir *blobs.Dir, job jobs.JobID, fetch Fetch) Fetch {
	return func(ctx context.Context, file jobs.Blob) (string, error) {
		ranges := p.Ranges(file)
		if ranges == nil || dir.Holds(job, file.Digest) {
			return fetch(ctx, file)
		}
		// If another job has this file, Put still reads the ranges: naming a digest must not give access to it.
		r := &rangeReader{ranges: ranges, open: func(b jobs.Blob) (*os.File, error) {
			defer dir.Pin(job, b.Digest)() // Afterwards the blob may be evicted, so a split file needs little extra space.
			path, err := fetch(ctx, b)
			if err != nil {
				return nil, err
			}
			return os.Open(path)
		}}
		err := dir.Put(blobs.Claim{Job: job, Kind: blobs.Unpacked}, file, blobs.Until(ctx, r))
		if jobs.KindOf(err) == jobs.Corrupt && r.err == nil {
			err = explainMismatch(ctx, dir, ranges, err)
		}
		if err := errors.Join(err, r.Close()); err != nil {
			return "", err
		}
		return dir.Path(file.Digest)
	}
}

// explainMismatch tells a damaged blob, which is deleted and fetched again later, from a job whose index is wrong.
func explainMismatch(ctx context.Context, dir *blobs.Dir, ranges []manifest.Range, mismatch error) error {
	for _, r := range ranges {
		if err := dir.Verify(ctx, r.Blob.Digest); err != nil && jobs.KindOf(err) != jobs.NotFound {
			return err
		}
	}
	return unusable(mismatch)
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
