package replica

import (
	"context"
	"time"

	"idlegrid/jobs"
)

// maxQueuedRechecks bounds the rechecks that wait for a round of repair to end.
const maxQueuedRechecks = 64

type recheck struct {
	shard jobs.ShardID
	packs []jobs.Digest
	lost  chan []jobs.Digest // buffered
}

// Recheck surveys packs that a reader could not fetch, and returns those that are lost. Their units are open again. A holder
// deletes a corrupt copy when it is read, so the holders' answers reveal the damage.
//
// The check happens even if ctx ends while it waits for its turn.
func (r *Repairer) Recheck(ctx context.Context, shard jobs.ShardID, packs []jobs.Digest) ([]jobs.Digest, error) {
	request := recheck{shard: shard, packs: packs, lost: make(chan []jobs.Digest, 1)}
	select {
	case r.rechecks <- request:
	default:
		return nil, jobs.Errorf(jobs.Exhausted, "too many checks of lost results are waiting; try again")
	}
	select {
	case lost := <-request.lost:
		return lost, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (r *Repairer) recheck(ctx context.Context, request recheck) (lost []jobs.Digest) {
	if r.IsDraining() {
		return nil
	}
	r.updatePool()
	rank := r.stewardRank(request.shard)
	if rank < 0 {
		return nil
	}
	s := r.trackShard(request.shard, rank == 0)
	for _, d := range request.packs {
		if b := s.blobs[d]; b != nil {
			b.surveyedAt = time.Time{}
		}
	}
	r.surveyShard(ctx, request.shard, s)
	for _, d := range request.packs {
		if b := s.blobs[d]; b != nil && b.lost {
			lost = append(lost, d)
		}
	}
	return lost
}
