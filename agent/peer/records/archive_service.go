package records

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// ArchiveService answers Archive calls from a store.
type ArchiveService struct {
	gridv1.UnimplementedArchiveServer
	store *Store
}

// NewArchiveService returns the service of a store.
func NewArchiveService(s *Store) *ArchiveService { return &ArchiveService{store: s} }

// List returns a page of the archived jobs in the hours whose checksums differ from the caller's.
func (s *ArchiveService) List(ctx context.Context, req *gridv1.ListArchiveRequest) (*gridv1.ListArchiveReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Archive_List_FullMethodName); err != nil {
		return nil, err
	}
	page, err := s.store.archive.List(req)
	if err != nil {
		return nil, err
	}
	reply := &gridv1.ListArchiveReply{Jobs: page}
	return reply, s.store.pace(ctx, true, proto.Size(req)+proto.Size(reply), maxMessageWait)
}

// Pull streams the manifests, statements and tallies of archived jobs.
func (s *ArchiveService) Pull(req *gridv1.PullArchiveRequest, stream gridv1.Archive_PullServer) error {
	if _, err := rpc.Allow(stream.Context(), gridv1.Archive_Pull_FullMethodName); err != nil {
		return err
	}
	list, err := JobIDsFromProto(req.GetJobs())
	if err != nil {
		return err
	}
	keys, err := s.store.archive.KeysToSend(slices.Collect(maps.Keys(lists.Set(list))))
	if err != nil {
		return err
	}
	return s.store.eachBatch(stream.Context(), req.GetBackground(), keys, s.store.authors.withChainsOnce(), func(batch []*gridv1.Record) error {
		return stream.Send(&gridv1.PullReply{Records: batch})
	})
}
