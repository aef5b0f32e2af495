package blobs

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// ReusePolicy is an optional extension of Policy. With it, a Service accepts an input without its bytes if it already
// stores them for a related job.
type ReusePolicy interface {
	// MayReuse reports whether everyone who may read the blobs of job may also read those of earlier. Otherwise, naming a
	// digest in job would give access to another person's data.
	MayReuse(job, earlier jobs.JobID) bool
}

// OtherJobs returns the jobs, except job, for which a store keeps a blob.
func OtherJobs(s Store, job jobs.JobID, d jobs.Digest) []jobs.JobID {
	return slices.DeleteFunc(Kept{Claims: s.claimsOf(d)}.Jobs(), func(id jobs.JobID) bool { return id == job })
}

// HasOtherJob reports whether one of OtherJobs matches. A nil match accepts any. It tries the latest job first, because a loop's
// packages are kept for thousands of jobs, which are slow to list.
func HasOtherJob(s Store, job jobs.JobID, d jobs.Digest, match func(jobs.JobID) bool) bool {
	latest, ok := s.latestOtherJob(job, d)
	return ok && (match == nil || match(latest) || slices.ContainsFunc(OtherJobs(s, job, d), match))
}

// KeptFor returns the blobs that a store keeps for any of some jobs, in no order.
func KeptFor(s Store, ids map[jobs.JobID]bool) (list []jobs.Blob) {
	for _, e := range s.EntriesFor(ids) { // List sorts all claims.
		list = append(list, e.Blob)
	}
	return list
}

// reuse adds the claim to an input that is stored for a related job, and reports whether it did.
func (s *Service) reuse(ctx context.Context, h header) bool {
	if h.claim.Kind != Input || !s.isStoredForRelatedJob(h.claim.Job, h.blob.Digest) {
		return false
	}
	if s.o.Store.Keep(h.claim, h.blob) != nil {
		_ = s.o.Store.Verify(ctx, h.blob.Digest) // Removes a damaged copy, so that Put stores the bytes again.
		return false
	}
	return true
}

func (s *Service) isStoredForRelatedJob(job jobs.JobID, d jobs.Digest) bool {
	policy, ok := s.o.Policy.(ReusePolicy)
	return ok && HasOtherJob(s.o.Store, job, d, func(earlier jobs.JobID) bool { return policy.MayReuse(job, earlier) })
}

// reuseAll is reuse for many inputs, at the request of the coordinator.
func (s *Service) reuseAll(caller identity.Caller, job jobs.JobID, digests []jobs.Digest) error {
	if caller.Role != peer.Coordinator {
		return jobs.Errorf(jobs.Denied, "only the coordinator may ask to reuse blobs")
	}
	var list []jobs.Blob
	for _, d := range digests {
		size, err := s.o.Store.size(d)
		if err != nil || !s.o.Store.readable(d) || !s.isStoredForRelatedJob(job, d) {
			continue
		}
		b := jobs.Blob{Digest: d, Size: size}
		if err := s.o.Policy.MayWrite(caller, For(job), b); err != nil {
			return err
		}
		list = append(list, b)
	}
	return KeepAll(s.o.Store, For(job), list)
}

// Reuse asks a peer to keep for a job those inputs that it stores for a related job, and returns the ones that it now keeps for
// the job. That list is valid even with an error.
func Reuse(ctx context.Context, conn grpc.ClientConnInterface, job jobs.JobID, digests []jobs.Digest) (kept []jobs.Digest, err error) {
	for part := range slices.Chunk(digests, MaxHave) {
		request := &gridv1.HaveRequest{Job: job[:], Reuse: true, Digests: jobs.IDsToProto(part)}
		reply, err := gridv1.NewBlobsClient(conn).Have(ctx, request)
		if err != nil {
			return kept, err
		}
		if len(reply.GetHave()) != len(part) {
			return kept, jobs.Errorf(jobs.Invalid, "%d answers for %d blobs", len(reply.GetHave()), len(part))
		}
		for i, has := range reply.GetHave() {
			if has {
				kept = append(kept, part[i])
			}
		}
	}
	return kept, nil
}

// offer sends a Put without data for an input that other jobs use too, so the peer may already have it. If sendData is
// true, the peer needs the bytes.
func (c *Client) offer(ctx context.Context, to Peer, h header) (receipt record.Envelope, sendData bool, err error) {
	if h.claim.Kind != Input || !HasOtherJob(c.store, h.claim.Job, h.blob.Digest, nil) {
		return receipt, true, nil
	}
	receipt, err = c.send(ctx, to, h, nil)
	return receipt, jobs.KindOf(err) == jobs.Corrupt, err // To a peer that lacks the blob, it ends too early.
}
