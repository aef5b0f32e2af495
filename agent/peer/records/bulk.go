package records

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// batchBytes bounds one message of records, well below the largest message that peers take.
	batchBytes = 1 << 20
)

// PushReports offers stored reports of a shard to a peer.
func (s *Store) PushReports(ctx context.Context, to grpc.ClientConnInterface, shard jobs.ShardID, ids []jobs.Digest) ([]Refusal, error) {
	return s.push(ctx, gridv1.NewRecordsClient(to), Scope{Shard: shard, Reports: true}, reportKeys(shard, ids))
}

func reportKeys(shard jobs.ShardID, ids []jobs.Digest) []stored.Key {
	return lists.Map(ids, func(id jobs.Digest) stored.Key { return stored.ReportKey(shard, id) })
}

// push offers stored records in messages of bounded size.
func (s *Store) push(ctx context.Context, client gridv1.RecordsClient, scope Scope, keys []stored.Key) ([]Refusal, error) {
	var refused []Refusal
	err := s.eachBatch(ctx, scope.Reports, keys, s.authors.withChains, func(batch []*gridv1.Record) error {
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

// keysIn returns the keys of records in a scope. Of manifests and statements it returns only those of some submitters' jobs.
func (q Query) keysIn(scope Scope, of archive.Submitters, ids []jobs.Digest) (keys []stored.Key, err error) {
	if scope.Reports {
		return reportKeys(scope.Shard, ids), nil
	}
	places, err := q.locate(ids)
	for _, p := range places {
		if p.Key.Kind() != stored.KindReport && of.Includes(p.Submitter) {
			keys = append(keys, p.Key)
		}
	}
	return keys, err
}

// The order in which a job's records are sent.
const (
	sendManifest = iota
	sendEnd      // in the manifest's batch, or the receiver could take the job for runnable
	sendOthers
)

func sendOrder(k stored.Key) int {
	switch k.Kind() {
	case stored.KindManifest:
		return sendManifest
	case stored.KindCancel, stored.KindSeal, stored.KindTally:
		return sendEnd
	default:
		return sendOthers
	}
}

// eachBatch reads records and hands them on in batches, which count against the owner's limit. A record that was forgotten
// meanwhile is left out. It sorts keys.
func (s *Store) eachBatch(ctx context.Context, mayWait bool, keys []stored.Key, offer func(Record) WithChains, send func([]*gridv1.Record) error) error {
	slices.SortFunc(keys, func(a, b stored.Key) int {
		return cmp.Or(bytes.Compare(a[:32], b[:32]), cmp.Compare(sendOrder(a), sendOrder(b)), bytes.Compare(a[:], b[:]))
	})
	var batch []*gridv1.Record
	size := 0
	s.senders.Add(1)
	defer s.senders.Add(-1)
	for i, k := range keys {
		r, err := stored.Read(s.db, k)
		if err != nil {
			return err
		}
		if r != nil {
			p := RecordToProto(offer(Record(*r)))
			batch, size = append(batch, p), size+proto.Size(p)
		}
		hasNext := i+1 < len(keys)
		endFollows := hasNext && keys[i+1].Job() == k.Job() && sendOrder(keys[i+1]) == sendEnd
		if len(batch) == 0 || endFollows || hasNext && size < s.batchSize(ctx, mayWait) {
			continue
		}
		if err := s.pace(ctx, mayWait, size, maxBatchWait); err != nil {
			return err
		}
		if err := send(batch); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return nil
}

// awaitDownloadTurn lets a returning PC, which syncs with several peers at once, download each job from only one of them. A small
// download does not wait, and a large one waits no longer than a stalled sync lasts.
func (s *Store) awaitDownloadTurn(ctx context.Context, records int) (done func()) {
	if records > maxUrgentRecords {
		select {
		case s.download <- struct{}{}:
			return func() { <-s.download }
		case <-time.After(stallTimeout):
		case <-ctx.Done():
		}
	}
	return func() {}
}
