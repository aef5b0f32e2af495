package blobs

import (
	"context"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// ReusePolicy is an optional extension of Policy. With it, a Service accepts an input without its bytes if it already
// stores them for a related job.
type ReusePolicy interface {
	// MayReuse reports whether everyone who may read the blobs of job may also read those of earlier. Otherwise, naming a
	// digest in job would give access to another person's data.
	MayReuse(job, earlier jobs.JobID) bool
}

// OtherJobs returns the jobs, except job, for which a Dir or Memory keeps a blob. For other stores it returns none.
func OtherJobs(s Store, job jobs.JobID, d jobs.Digest) []jobs.JobID {
	indexed, ok := s.(interface{ claimsOf(jobs.Digest) []Claim })
	if !ok {
		return nil
	}
	return slices.DeleteFunc(Kept{Claims: indexed.claimsOf(d)}.Jobs(), func(id jobs.JobID) bool { return id == job })
}

// reuse adds the claim to an input that is stored for a related job, and reports whether it did.
func (s *Service) reuse(ctx context.Context, h header) bool {
	policy, ok := s.o.Policy.(ReusePolicy)
	if !ok || h.claim.Kind != Input {
		return false
	}
	related := func(earlier jobs.JobID) bool { return policy.MayReuse(h.claim.Job, earlier) }
	if !slices.ContainsFunc(OtherJobs(s.o.Store, h.claim.Job, h.blob.Digest), related) {
		return false
	}
	if s.o.Store.Keep(h.claim, h.blob) != nil {
		_ = s.o.Store.Verify(ctx, h.blob.Digest) // Removes a damaged copy, so that Put stores the bytes again.
		return false
	}
	return true
}

// offer sends a Put without data for an input that other jobs use too, so the peer may already have it. If sendData is
// true, the peer needs the bytes.
func (c *Client) offer(ctx context.Context, to Peer, h header) (receipt record.Envelope, sendData bool, err error) {
	if h.claim.Kind != Input || len(OtherJobs(c.store, h.claim.Job, h.blob.Digest)) == 0 {
		return receipt, true, nil
	}
	receipt, err = send(ctx, to, h, nil, c.Throttle)
	return receipt, jobs.KindOf(err) == jobs.Corrupt, err // To a peer that lacks the blob, it ends too early.
}
