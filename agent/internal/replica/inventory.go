package replica

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// confirmTimeout bounds the wait for one confirmation, so that a hung peer does not use up MakeRoomTimeout.
const confirmTimeout = time.Second

// holds asks a member, which may be this peer, which of a job's blobs it stores. A copy that is unreadable or pending eviction
// does not count.
func (e Env) holds(ctx context.Context, m peer.Member, job jobs.JobID, list []jobs.Blob) ([]bool, error) {
	have := make([]bool, 0, len(list))
	if e.isSelf(m) {
		for _, b := range list {
			have = append(have, e.Local.Vouches(job, b.Digest))
		}
		return have, nil
	}
	for batch := range slices.Chunk(list, blobs.MaxHave) {
		answers, err := e.Peers.Have(ctx, job, batch, m)
		if err != nil {
			return nil, err
		}
		e.Health.Answered(m.ID)
		have = append(have, answers...)
	}
	return have, nil
}
