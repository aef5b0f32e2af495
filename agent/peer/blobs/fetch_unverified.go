package blobs

import (
	"context"
	"io"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// FetchUnverified is FetchTo without the hashing, for a caller that verifies the parts that it uses by their own digests. Of a
// download it checks only the size. If a part is wrong, the caller must use FetchTo, which skips the members with damaged copies.
func (c *Client) FetchUnverified(ctx context.Context, job jobs.JobID, b jobs.Blob, from []peer.Member, restart func() (io.Writer, error)) error {
	if err := checkName(job, b); err != nil {
		return err
	}
	if c.store.Has(b.Digest) {
		return c.FetchTo(ctx, job, b, from, restart)
	}
	return c.read(ctx, wanted{job: job, blob: b, take: func(r io.Reader) error {
		w, err := restart()
		if err != nil {
			return err
		}
		buf := buffers.Get().(*[chunkSize]byte)
		defer buffers.Put(buf)
		n, err := io.CopyBuffer(w, io.LimitReader(r, b.Size+1), buf[:])
		if err == nil && n != b.Size {
			return jobs.Errorf(jobs.Corrupt, "blob %s does not have its %d bytes", short(b.Digest), b.Size)
		}
		return err
	}}, from)
}
