package node

import (
	"context"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// recheckService is the server's side of the Replicas protocol.
type recheckService struct {
	gridv1.UnimplementedReplicasServer
	node   *Node
	policy blobs.Policy
}

// Recheck implements gridv1.ReplicasServer. Every caller that may read a job's blobs may use it.
func (s recheckService) Recheck(ctx context.Context, req *gridv1.RecheckRequest) (*gridv1.RecheckReply, error) {
	caller, err := rpc.Allow(ctx, gridv1.Replicas_Recheck_FullMethodName)
	if err != nil {
		return nil, err
	}
	shard, packs, err := parseRecheck(req)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "recheck: %w", err)
	}
	if err := s.policy.MayRead(caller, shard.Job); err != nil {
		return nil, err
	}
	job, err := s.node.Store.Job(shard.Job)
	if err != nil {
		return nil, err
	}
	if shard.Shard >= job.Manifest.Shards() {
		return nil, jobs.Errorf(jobs.Invalid, "recheck: job %s has no shard %d", job.ID.Short(), shard.Shard)
	}
	lost, err := s.node.repairer.Recheck(ctx, shard, packs)
	if err != nil {
		return nil, err
	}
	return &gridv1.RecheckReply{Lost: jobs.IDsToProto(lost)}, nil
}

func parseRecheck(req *gridv1.RecheckRequest) (shard jobs.ShardID, packs []jobs.Digest, err error) {
	if n := len(req.GetPacks()); n > blobs.MaxHave {
		return shard, nil, jobs.Errorf(jobs.Invalid, "%d packs, expected at most %d", n, blobs.MaxHave)
	}
	if packs, err = lists.TryMap(req.GetPacks(), jobs.DigestFromBytes); err != nil {
		return shard, nil, err
	}
	scope, err := records.ScopeFromProto(req.GetShard())
	return scope.Shard, packs, err
}
