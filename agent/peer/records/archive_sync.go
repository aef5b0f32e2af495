package records

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// SyncArchive fetches the archived jobs that a peer has, and that this store lacks or has other statements or another tally of.
// The transfer waits for the owner's limit, and an interrupted one loses nothing.
func (s *Store) SyncArchive(ctx context.Context, conn grpc.ClientConnInterface) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client := gridv1.NewArchiveClient(syncConn{conn, s, true, cancel})
	req, err := s.archive.ListRequest()
	if err != nil {
		return err
	}
	for {
		reply, err := client.List(ctx, req)
		if err != nil {
			return err
		}
		different, err := s.archive.Different(reply.GetJobs())
		if err != nil {
			return err
		}
		if err := s.pullArchived(ctx, client, different, true); err != nil || len(reply.GetJobs()) != archive.PageLength {
			return err
		}
		req.After = reply.GetJobs()[archive.PageLength-1]
	}
}

// pullArchived fetches those of some jobs that a peer has archived.
func (s *Store) pullArchived(ctx context.Context, client gridv1.ArchiveClient, list []jobs.JobID, mayWait bool) error {
	for part := range slices.Chunk(list, MaxJobIDs) {
		req := &gridv1.PullArchiveRequest{Background: mayWait, Jobs: jobs.IDsToProto(part)}
		stream, err := client.Pull(ctx, req)
		if err != nil {
			return err
		}
		receive := func() (*gridv1.PullReply, error) {
			reply, err := stream.Recv()
			if err != nil {
				return nil, err
			}
			return reply, s.keepAuthorsOf(reply.GetRecords())
		}
		if err := s.addFrom(ctx, receive, maxIDs); err != nil {
			return err
		}
	}
	return nil
}

// keepAuthorsOf stores the chains in a batch, because later records of the stream come without them.
func (s *Store) keepAuthorsOf(batch []*gridv1.Record) error {
	for _, r := range batch {
		if len(r.GetChains()) == 0 {
			continue
		}
		o, err := offerFromProto(r)
		if err != nil {
			return err
		}
		for _, chain := range o.Chains {
			if s.authors.hasChain(o.Envelope, chain) {
				continue
			}
			if err := s.KeepAuthor(chain); err != nil {
				return err
			}
		}
	}
	return nil
}

// archiveLikePeer takes the records that a peer has not listed as unarchived. It archives those of their jobs that the peer has
// archived, and returns the records of the other jobs.
func (s *Store) archiveLikePeer(ctx context.Context, conn grpc.ClientConnInterface, unlisted []stored.Key) ([]stored.Key, error) {
	defer s.awaitDownloadTurn(ctx, len(unlisted))()
	hasLeftMemory := func(k stored.Key) bool { return s.unarchived.summary(k.Job()) == nil }
	var list []jobs.JobID
	for _, k := range unlisted {
		if k.Kind() == stored.KindManifest && !hasLeftMemory(k) {
			list = append(list, k.Job())
		}
	}
	err := s.pullArchived(ctx, gridv1.NewArchiveClient(conn), list, false)
	return slices.DeleteFunc(unlisted, hasLeftMemory), err
}

// archivedNews returns the records that a peer lacks of those jobs in its list that are archived here.
func (s *Store) archivedNews(listed [][]byte) (keys []stored.Key, err error) {
	theirs, err := idSet(listed, maxIDs)
	if err != nil {
		return nil, err
	}
	var maybeJobs []jobs.JobID
	for id := range theirs {
		maybeJobs = append(maybeJobs, jobs.JobID(id))
	}
	keys, err = s.archive.KeysToSend(maybeJobs)
	return slices.DeleteFunc(keys, func(k stored.Key) bool { return theirs[k.ID()] }), err
}
