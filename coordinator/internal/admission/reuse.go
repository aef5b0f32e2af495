package admission

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// parallelReuse is how many blobs are verified at once.
const parallelReuse = 4

// reverifyAfter is how long an unchanged file is reused without hashing it again. Agents verify whatever they receive, so silent
// damage within this time cannot change a result.
const reverifyAfter = 24 * time.Hour

// reuse keeps for a job those blobs that the same submitter uploaded for another job, admitted or interrupted. Other
// people's blobs are never reused: knowing a digest must neither give access to them nor reveal that they exist.
func (s *Service) reuse(ctx context.Context, id jobs.JobID, submitter jobs.KeyID, list []jobs.Blob, trustedFor time.Duration) {
	own := func(job jobs.JobID) bool {
		m, err := s.manifestOf(job)
		if err != nil && jobs.KindOf(err) != jobs.NotFound {
			s.log.Warn("cannot read an earlier job; its files are uploaded again", "job", job, "err", err)
		}
		return err == nil && m.Submitter == submitter
	}
	var group errgroup.Group
	group.SetLimit(parallelReuse)
	intact := make([]jobs.Blob, len(list))
	for i, b := range list {
		if s.o.Blobs.Holds(id, b.Digest) || !blobs.HasOtherJob(s.o.Blobs, id, b.Digest, own) {
			continue
		}
		group.Go(func() error {
			// After admission, the submitter can no longer replace a damaged copy.
			if err := blobs.VerifyUnlessRecent(ctx, s.o.Blobs, b.Digest, trustedFor); err != nil {
				return err
			}
			intact[i] = b
			return nil
		})
	}
	err := group.Wait()
	if err := errors.Join(err, blobs.KeepAll(s.o.Blobs, blobs.For(id), slices.DeleteFunc(intact, jobs.Blob.IsZero))); err != nil {
		s.log.Warn("cannot reuse a stored blob; the submitter uploads it again", "job", id, "err", err)
	}
}
