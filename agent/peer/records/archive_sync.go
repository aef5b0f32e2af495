package records

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// archivePage is the number of jobs in a full reply of Archive.List.
const archivePage = 1024

// SyncArchive fetches the archived jobs that a peer has, and that this store lacks or has other statements or another tally of.
// The peer must have peer.RevisionArchive. The transfer waits for the owner's limit, and an interrupted one loses nothing.
func (s *Store) SyncArchive(ctx context.Context, conn grpc.ClientConnInterface) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client := gridv1.NewArchiveClient(syncConn{conn, s, true, cancel})
	start := s.o.Wall().Unix()
	req := &gridv1.ListArchiveRequest{After: &gridv1.ArchivedJob{Expires: start}}
	for _, hour := range s.hoursSince(start) {
		req.Hours = append(req.Hours, &gridv1.ArchivedHour{Hour: record.HourOf(hour.FirstExpiry), Checksum: hour.checksum})
	}
	for {
		reply, err := client.List(ctx, req)
		if err != nil {
			return err
		}
		different, err := s.differentJobs(reply.GetJobs())
		if err != nil {
			return err
		}
		if err := s.pullArchived(ctx, client, different, true); err != nil || len(reply.GetJobs()) != archivePage {
			return err
		}
		req.After = reply.GetJobs()[archivePage-1]
	}
}

// differentJobs returns the listed jobs that are not archived here with the same checksum.
func (s *Store) differentJobs(listed []*gridv1.ArchivedJob) (different []jobs.JobID, err error) {
	err = s.viewArchive(func(a *archiveTx) error {
		for _, theirs := range listed {
			job, err := jobs.JobIDFromBytes(theirs.GetJob())
			if err != nil {
				return err
			}
			ours := slices.Collect(a.entries(withPrefix(a.index, expiryKey(theirs.GetExpires(), job))))
			if len(ours) == 0 || ours[0].checksum != theirs.GetChecksum() {
				different = append(different, job)
			}
		}
		return nil
	})
	return different, err
}

// pullArchived fetches those of some jobs that a peer has archived.
func (s *Store) pullArchived(ctx context.Context, client gridv1.ArchiveClient, list []jobs.JobID, mayWait bool) error {
	for part := range slices.Chunk(list, MaxJobIDs) {
		req := &gridv1.PullArchiveRequest{Background: mayWait}
		for _, job := range part {
			req.Jobs = append(req.Jobs, job[:])
		}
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
			if s.knownChain(o.Envelope, chain) {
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
func (s *Store) archiveLikePeer(ctx context.Context, conn grpc.ClientConnInterface, unlisted []key) ([]key, error) {
	defer s.awaitDownloadTurn(ctx, len(unlisted))()
	var list []jobs.JobID
	for _, k := range unlisted {
		if k.kind() == kindManifest && !s.isArchived(k.job()) {
			list = append(list, k.job())
		}
	}
	err := s.pullArchived(ctx, gridv1.NewArchiveClient(conn), list, false)
	return slices.DeleteFunc(unlisted, func(k key) bool { return s.isArchived(k.job()) }), err
}

// archivedNews returns the records that a peer lacks of those jobs in its list that are archived here.
func (s *Store) archivedNews(listed [][]byte, withTallies bool) (keys []key, err error) {
	theirs, err := idSet(listed, maxIDs)
	if err != nil {
		return nil, err
	}
	err = s.viewArchive(func(a *archiveTx) error {
		for id := range theirs {
			keys = append(keys, slices.DeleteFunc(a.keysToSend(jobs.JobID(id)), func(k key) bool {
				return theirs[k.id()] || k.kind() == kindTally && !withTallies
			})...)
		}
		return nil
	})
	return keys, err
}

// keysToSend returns the keys of a live, archived job's manifest, statements and tally. Any other job has none.
func (a *archiveTx) keysToSend(job jobs.JobID) []key {
	if a.liveManifest(job) == nil {
		return nil
	}
	return append(a.commonKeys(job), keyOf(job, kindTally, 0, jobs.Digest{}))
}
