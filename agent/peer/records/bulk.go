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
func (s *Store) push(ctx context.Context, client gridv1.RecordsClient, ids []jobs.Digest) ([]Refusal, error) {
	var refused []Refusal
	err := s.eachBatch(ids, func(batch []*gridv1.Record) error {
		reply, err := client.Push(ctx, &gridv1.PushRequest{Records: batch})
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
// was forgotten meanwhile is left out.
func (s *Store) eachBatch(ids []jobs.Digest, send func([]*gridv1.Record) error) error {
	var batch []*gridv1.Record
	size := 0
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
		if size += proto.Size(p); size < batchBytes {
			continue
		}
		if err := send(batch); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	if len(batch) == 0 {
		return nil
	}
	return send(batch)
}
