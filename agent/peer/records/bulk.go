package records

import (
	"context"

	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// batchBytes bounds one message of records, well below the largest message that peers take.
	batchBytes = 1 << 20
)

// push offers stored records in messages of bounded size.
func (s *Store) push(ctx context.Context, client gridv1.RecordsClient, scope Scope, ids []jobs.Digest) ([]Refusal, error) {
	var refused []Refusal
	err := s.eachBatch(ctx, scope.Reports, ids, func(batch []*gridv1.Record) error {
		reply, err := client.Push(ctx, &gridv1.PushRequest{Records: batch, Bulk: scope.toProto()})
		if err != nil {
			return err
		}
		r, err := RefusalsFromProto(reply.GetRefused())
		refused = append(refused, r...)
		return err
	})
	return refused, err
}

// eachBatch reads records and hands them on in batches, a job's manifest before what needs it. A record that
// was forgotten meanwhile is left out. The batches count against the owner's limit.
func (s *Store) eachBatch(ctx context.Context, mayWait bool, ids []jobs.Digest, send func([]*gridv1.Record) error) error {
	var batch []*gridv1.Record
	size := 0
	flush := func() error {
		if err := s.pace(ctx, mayWait, size, maxBatchWait); err != nil {
			return err
		}
		return send(batch)
	}
	s.senders.Add(1)
	defer s.senders.Add(-1)
	for _, id := range s.inKeyOrder(ids) {
		o, err := s.Get(id)
		if jobs.KindOf(err) == jobs.NotFound {
			continue
		}
		if err != nil {
			return err
		}
		p := OfferToProto(o)
		batch = append(batch, p)
		if size += proto.Size(p); size < s.batchSize(ctx, mayWait) {
			continue
		}
		if err := flush(); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	if len(batch) == 0 {
		return nil
	}
	return flush()
}
