package records

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// Service answers Records calls from a store.
type Service struct {
	gridv1.UnimplementedRecordsServer
	store *Store
}

// NewService returns the service of a store.
func NewService(s *Store) *Service { return &Service{store: s} }

// Sync compares the caller's digest of a scope with this peer's.
func (s *Service) Sync(ctx context.Context, req *gridv1.SyncRequest) (*gridv1.SyncReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Records_Sync_FullMethodName); err != nil {
		return nil, err
	}
	scope, err := ScopeFromProto(req.GetScope())
	if err != nil {
		return nil, err
	}
	theirs, err := jobs.DigestFromBytes(req.GetDigest())
	if err != nil {
		return nil, err
	}
	q := s.store.Query()
	ours, err := q.Digest(scope)
	if err != nil {
		return nil, err
	}
	// Such a caller gets only the time and the revocations. It is a clock probe, or is too old and would send all archived jobs each time.
	comparesNothing := !scope.Reports && !req.GetScope().GetUnarchived()
	reply := &gridv1.SyncReply{Equal: comparesNothing || theirs == ours, NowMs: s.store.o.Clock().UnixMilli()}
	revoked := s.store.Revoked().Digest()
	reply.Revoked = revoked[:]
	if !reply.GetEqual() {
		ids, err := q.IDs(scope)
		if err != nil {
			return nil, err
		}
		if len(req.GetOffered()) > 0 {
			offered, err := idSet(req.GetOffered(), maxIDs)
			if err != nil {
				return nil, err
			}
			ids = slices.DeleteFunc(ids, func(id jobs.Digest) bool { return !offered[id] })
		}
		reply.Ids = jobs.IDsToProto(window(ids, rand.IntN(len(ids)+1), maxIDs))
	}
	if err := s.store.pace(ctx, scope.Reports, proto.Size(req)+proto.Size(reply), maxMessageWait); err != nil {
		return nil, err
	}
	return reply, nil
}

// Push keeps what is offered by those who may push it, see mayPush.
func (s *Service) Push(ctx context.Context, req *gridv1.PushRequest) (*gridv1.PushReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Records_Push_FullMethodName)
	if err != nil {
		return nil, err
	}
	offers, err := RecordsFromProto(req.GetRecords())
	if err != nil {
		return nil, err
	}
	for _, o := range offers {
		if err := mayPush(who.Role, o.Envelope.Type); err != nil {
			return nil, err
		}
	}
	kept, refused, err := s.store.Add(ctx, offers, req.GetFresh() && who.Role == peer.Coordinator)
	if err != nil {
		return nil, err
	}
	if bulk := req.GetBulk(); bulk != nil { // The sender's next batch waits for this reply.
		if err := s.store.pace(ctx, len(bulk.GetJob()) > 0, proto.Size(req), maxMessageWait); err != nil {
			return nil, err
		}
	}
	failpoint.Hit("records.answering")
	return &gridv1.PushReply{Kept: jobs.IDsToProto(kept), Refused: RefusalsToProto(refused)}, nil
}

// mayPush decides which records a role may push. Peers push any, and people their own statements, which the store verifies. A submitter
// also returns reports that it has pulled. Manifests of submitters go through the coordinator.
func mayPush(role peer.Role, typ string) error {
	switch {
	case role == peer.Agent, role == peer.Coordinator, role == peer.Submitter && typ == record.TypeReport,
		role == peer.Submitter && (typ == record.TypeRuling || typ == record.TypeCancel || typ == record.TypeSeal || typ == record.TypeFetched),
		(role == peer.Submitter || role == peer.Operator) && (typ == record.TypeControl || typ == record.TypeStop),
		role == peer.Operator && typ == record.TypeCancel:
		return nil
	}
	return jobs.Errorf(jobs.Denied, "the role %s may not push %.80q", role, typ)
}

// Pull streams records, all of a scope or by ID, or lists their IDs.
func (s *Service) Pull(req *gridv1.PullRequest, stream gridv1.Records_PullServer) error {
	who, err := rpc.Allow(stream.Context(), gridv1.Records_Pull_FullMethodName)
	if err != nil {
		return err
	}
	scope, err := ScopeFromProto(req.GetScope())
	if err != nil {
		return err
	}
	isPerson := who.Role == peer.Submitter || who.Role == peer.Operator
	if isPerson && scope.Reports && len(req.GetIds()) == 0 {
		if err := s.store.Query().requireCountedReports(who, scope); err != nil {
			return err
		}
	}
	if req.GetListing() != nil {
		return s.store.sendListing(who, scope, req.GetListing(), func(reply *gridv1.PullReply) error {
			if err := s.store.pace(stream.Context(), scope.Reports, proto.Size(reply), maxBatchWait); err != nil {
				return err
			}
			return stream.Send(reply)
		})
	}
	wanted, err := idSet(req.GetIds(), maxIDs)
	if err != nil {
		return err
	}
	keys, err := s.store.Query().readable(who, scope, slices.Collect(maps.Keys(wanted)))
	if err != nil {
		return err
	}
	mayWait := scope.Reports || isPerson && len(wanted) > maxUrgentRecords
	return s.store.eachBatch(stream.Context(), mayWait, keys, s.store.authors.withChains, func(batch []*gridv1.Record) error {
		if isPerson {
			if batch = s.store.forPeople(batch); len(batch) == 0 {
				return nil
			}
		}
		return stream.Send(&gridv1.PullReply{Records: batch})
	})
}

// readable returns the keys of those wanted records that are in a scope, and that a caller may read. An empty list wants all.
func (q Query) readable(who identity.Caller, scope Scope, wanted []jobs.Digest) ([]stored.Key, error) {
	if scope.Reports {
		if allowed, err := q.mayRead(who, scope.Shard.Job); !allowed {
			return nil, err
		}
	}
	if len(wanted) == 0 {
		var all listing
		if err := q.list(&all, who, scope, nil); err != nil {
			return nil, err
		}
		wanted = all.ids
	}
	return q.keysIn(scope, visibleTo(who), wanted)
}
