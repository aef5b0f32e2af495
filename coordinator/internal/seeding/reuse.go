package seeding

import (
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// reuseTimeout is how long a holder may take to claim its blobs for a new job. A holder that is off delays the job by that much.
const reuseTimeout = 2 * time.Second

// withoutReused asks each holder, in one call, to keep for a job the blobs that it has from earlier ones. It returns the blobs
// that one of their holders still lacks.
func (s *Seeder) withoutReused(ctx context.Context, job jobs.JobID, all []jobs.Blob, members []peer.Member) []jobs.Blob {
	lacking := map[jobs.Digest]int{} // holders, of the blobs that they are asked for
	wanted := map[jobs.AgentID][]jobs.Digest{}
	for _, b := range all {
		holders := peer.Holders(b.Digest, members, peer.Copies)
		if len(holders) < peer.Needed(members) || !blobs.HasOtherJob(s.o.Blobs, job, b.Digest, nil) {
			continue
		}
		for _, m := range holders {
			lacking[b.Digest]++
			wanted[m.ID] = append(wanted[m.ID], b.Digest)
		}
	}
	var mu sync.Mutex // guards lacking
	var calls sync.WaitGroup
	for _, m := range members {
		if len(wanted[m.ID]) == 0 {
			continue
		}
		calls.Go(func() {
			kept, err := s.reuseAt(ctx, m, job, wanted[m.ID])
			if err != nil {
				s.log.Debug("cannot reuse blobs; placing them one by one", "job", job, "agent", m.ID, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			for _, d := range kept {
				lacking[d]--
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(slices.Clone(all), func(b jobs.Blob) bool {
		n, asked := lacking[b.Digest]
		return asked && n == 0
	})
}

func (s *Seeder) reuseAt(ctx context.Context, m peer.Member, job jobs.JobID, digests []jobs.Digest) ([]jobs.Digest, error) {
	conn, err := s.o.Dial(m.Address, m.ID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, reuseTimeout)
	defer cancel()
	return blobs.Reuse(ctx, conn, job, digests)
}
