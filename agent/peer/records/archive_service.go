package records

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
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
	theirs := map[uint32]uint64{}
	for _, hour := range req.GetHours() {
		theirs[hour.GetHour()] = hour.GetChecksum()
	}
	hours := slices.DeleteFunc(s.store.hoursSince(req.GetAfter().GetExpires()), func(hour Totals) bool {
		return theirs[record.HourOf(hour.FirstExpiry)] == hour.checksum
	})
	reply := &gridv1.ListArchiveReply{}
	err := s.store.viewArchive(func(a *archiveTx) error {
		for _, hour := range hours {
			start, after := hour.FirstExpiry.Unix(), jobs.JobID{}
			if start == req.GetAfter().GetExpires() {
				copy(after[:], req.GetAfter().GetJob())
			}
			for e := range a.expiringAfter(start, after) {
				if e.expires >= endOfHour(start) || len(reply.GetJobs()) == archivePage {
					break
				}
				reply.Jobs = append(reply.Jobs, &gridv1.ArchivedJob{Job: e.job[:], Expires: e.expires, Checksum: e.checksum})
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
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
	var keys []key
	err = s.store.viewArchive(func(a *archiveTx) error {
		for job := range setOf(list) {
			keys = append(keys, a.keysToSend(job)...)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.store.eachBatch(stream.Context(), req.GetBackground(), keys, s.store.withChainsOnce(), func(batch []*gridv1.Record) error {
		return stream.Send(&gridv1.PullReply{Records: batch})
	})
}

// withChainsOnce returns a withChains that leaves out the chains it has added before. They are larger than most records.
func (s *Store) withChainsOnce() func(Record) Offer {
	sent := map[string]bool{} // leaf certificates
	return func(r Record) Offer {
		o := s.withChains(r)
		o.Chains = slices.DeleteFunc(o.Chains, func(chain [][]byte) bool { return sent[string(chain[0])] })
		for _, chain := range o.Chains {
			sent[string(chain[0])] = true
		}
		return o
	}
}
