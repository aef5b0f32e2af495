package progress

import (
	"context"
	"slices"
	"sync"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Recheck asks all stewards of a shard to check packs, and returns those that the first steward found lost: it is the one that
// leases their units. A failed call is not an error, since the caller already has one for these packs. That steward then
// finds the loss in its hourly survey.
func (t *Tracker) Recheck(ctx context.Context, shard jobs.ShardID, packs []jobs.Digest) (lost []jobs.Digest) {
	request := &gridv1.RecheckRequest{Shard: records.ShardToProto(shard)}
	for _, d := range packs {
		request.Packs = append(request.Packs, d[:])
	}
	var calls sync.WaitGroup
	for rank, steward := range peer.Stewards(shard, t.conn.Members()) {
		calls.Go(func() {
			reply, err := t.conn.Ask(ctx, steward, gridv1.NewReplicasClient, gridv1.ReplicasClient.Recheck, request)
			if err != nil || rank > 0 {
				return
			}
			lost = slices.DeleteFunc(slices.Clone(packs), func(d jobs.Digest) bool {
				return !slices.ContainsFunc(reply.GetLost(), func(raw []byte) bool { return slices.Equal(raw, d[:]) })
			})
		})
	}
	calls.Wait()
	return lost
}
