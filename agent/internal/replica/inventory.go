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
		have = append(have, answers...)
	}
	return have, nil
}

// confirmations asks other agents in turn until enough have confirmed a replica, and returns how many did. Draining agents do
// not count: they may be about to leave, or their disk may be failing.
func (e Env) confirmations(ctx context.Context, job jobs.JobID, b jobs.Blob, others []peer.Member, enough int) (n int) {
	for _, m := range others {
		if n == enough || ctx.Err() != nil {
			break
		}
		if e.isSelf(m) || m.Draining {
			continue
		}
		call, cancel := context.WithTimeout(ctx, confirmTimeout)
		have, err := e.holds(call, m, job, []jobs.Blob{b})
		cancel()
		if err != nil {
			e.Log.Debug("a peer did not confirm its replica", "peer", m.ID, "blob", b, "err", err)
		} else if have[0] {
			n++
		}
	}
	return n
}
