package blobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// Range is a part of a stored blob. It has a digest of its own, so it can be verified without the rest.
type Range struct {
	Within  jobs.Digest
	Offset  int64
	Content jobs.Blob
}

// CopyRange writes a range of one of a job's blobs, without storing it. It reads the local copy if there is an intact one, and
// otherwise asks the members that from returns. For each attempt it calls restart for an empty destination; after a nil error, the
// last destination has the verified bytes.
func (c *Client) CopyRange(ctx context.Context, job jobs.JobID, r Range, from func() []peer.Member, restart func() (io.Writer, error)) (remote bool, err error) {
	take := func(source io.Reader) error {
		w, err := restart()
		if err != nil {
			return err
		}
		return copyVerified(w, r.Content, source)
	}
	if c.store.Holds(job, r.Within) {
		if readRange(c.store, r, take) == nil {
			return false, nil
		}
		_ = c.store.Verify(ctx, r.Within) // It deletes a damaged copy, which is then repaired. A peer may have the range either way.
	}
	return true, c.read(ctx, wanted{job: job, blob: r.Content, within: r.Within, offset: r.Offset, take: take}, from())
}

// readRange passes the unverified bytes of a range to use.
func readRange(s Store, r Range, use func(io.Reader) error) error {
	source, size, err := s.Open(r.Within)
	if err != nil {
		return err
	}
	if r.Offset < 0 || r.Content.Size < 0 || r.Content.Size > size-r.Offset {
		err = jobs.Errorf(jobs.Invalid, "blob %s has no %d bytes at offset %d", short(r.Within), r.Content.Size, r.Offset)
	} else {
		err = skipTo(source, r.Offset)
	}
	if err == nil {
		err = use(io.LimitReader(source, r.Content.Size))
	}
	return errors.Join(err, source.Close())
}

// skipTo moves a reader from its start to an offset.
func skipTo(r io.Reader, offset int64) (err error) {
	if seeker, ok := r.(io.Seeker); ok {
		_, err = seeker.Seek(offset, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, r, offset)
	}
	return err
}

func (w wanted) request() *gridv1.GetRequest {
	if w.within.IsZero() {
		return &gridv1.GetRequest{Job: w.job[:], Digest: w.blob.Digest[:]}
	}
	return &gridv1.GetRequest{Job: w.job[:], Digest: w.within[:], Range: record.BlobToProto(w.blob), Offset: w.offset}
}

// sendRange is send for a range. If the bytes do not have the expected digest, either the blob is damaged and is deleted, or the
// request is wrong. Both end the stream with an error, so the reader does not take this peer for dishonest.
func (s *Service) sendRange(d jobs.Digest, req *gridv1.GetRequest, out outgoing) error {
	content, err := record.BlobFromProto(req.GetRange())
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "get blob: range: %w", err)
	}
	check := digestChecker(content.Digest)
	err = readRange(s.o.Store, Range{Within: d, Offset: req.GetOffset(), Content: content}, func(r io.Reader) error {
		return s.stream(r, content.Size, check, out)
	})
	if err == nil && !check.matches() || jobs.KindOf(err) == jobs.Corrupt {
		return cmp.Or(s.o.Store.Verify(out.ctx, d), jobs.Errorf(jobs.Invalid, "that range of blob %s has another digest", short(d)))
	}
	return err
}

// FileTime returns the modification time that units see on every input.
func FileTime() time.Time { return time.Unix(fileTime, 0) }
