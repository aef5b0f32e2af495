package records

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
)

// Limiter is the owner's network limit, which bulk transfers of records share with blobs.
type Limiter interface {
	// NetworkLimit returns the limit in bytes a second, or 0 if there is none.
	NetworkLimit() int64
	// Take counts bytes against the limit. It waits until they may move, but no longer than maxWait.
	Take(ctx context.Context, bytes int, maxWait time.Duration) error
}

const (
	// stallTimeout is how long a sync waits for the peer's next message. A sync has no other time limit.
	stallTimeout = 30 * time.Second
	// maxMessageWait bounds how long the limit delays a message of a sync. The rest of stallTimeout is for the network.
	maxMessageWait = stallTimeout / 2
	// maxBatchWait bounds the pause between batches. Clients give up after five seconds without one.
	maxBatchWait = 3 * time.Second
	// urgentWithin is how long before its caller's deadline a transfer stops waiting. That covers the whole sync for which a
	// steward holds back leases, and the handover of a PC that is being suspended.
	urgentWithin = 20 * time.Second
	// minBulkBytes is the size from which a message counts. Comparing equal digests stays below it.
	minBulkBytes = 512
	// maxUrgentRecords is how many manifests and statements a user gets by ID without waiting.
	maxUrgentRecords = 64
)

var errSyncStalled = jobs.Errorf(jobs.Unavailable, "the peer has sent nothing for %s", stallTimeout)

// allowedWait returns how much of maxWait a transfer may wait for the limit. Only reports and long lists of jobs may
// wait. Otherwise manifests, cancellations, rulings and controls count against the limit, but go first.
func allowedWait(ctx context.Context, mayWait bool, maxWait time.Duration) time.Duration {
	if !mayWait {
		return 0
	}
	if deadline, ok := ctx.Deadline(); ok {
		return max(0, min(maxWait, time.Until(deadline)-urgentWithin))
	}
	return maxWait
}

// pace counts bytes that were received, or are about to be sent, against the owner's limit.
func (s *Store) pace(ctx context.Context, mayWait bool, bytes int, maxWait time.Duration) error {
	if s.o.Limiter == nil || bytes < minBulkBytes {
		return nil
	}
	return s.o.Limiter.Take(ctx, bytes, allowedWait(ctx, mayWait, maxWait))
}

// batchSize returns the size at which a batch is sent. Under a limit, each concurrent transfer sends about two batches a second.
func (s *Store) batchSize(ctx context.Context, mayWait bool) int {
	if s.o.Limiter != nil && allowedWait(ctx, mayWait, maxBatchWait) > 0 {
		if limit := s.o.Limiter.NetworkLimit(); limit > 0 {
			return int(min(limit/2/s.senders.Load(), batchBytes))
		}
	}
	return batchBytes
}

// syncConn is the connection of one sync. It counts the peer's replies against the limit, and fails when the peer stalls. It sets
// no deadlines, which would make the calls urgent.
type syncConn struct {
	grpc.ClientConnInterface
	store   *Store
	mayWait bool               // see allowedWait
	cancel  context.CancelFunc // ends all calls of the sync
}

// Invoke implements grpc.ClientConnInterface.
func (c syncConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return c.receive(ctx, reply, func() error { return c.ClientConnInterface.Invoke(ctx, method, args, reply, opts...) })
}

// NewStream implements grpc.ClientConnInterface.
func (c syncConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	stream := syncStream{conn: c, ctx: ctx}
	err := c.await(func() (err error) {
		stream.ClientStream, err = c.ClientConnInterface.NewStream(ctx, desc, method, opts...)
		return err
	})
	return stream, err
}

func (c syncConn) await(step func() error) error {
	timer := time.AfterFunc(stallTimeout, c.cancel)
	if err := step(); timer.Stop() {
		return err
	}
	return errSyncStalled
}

func (c syncConn) receive(ctx context.Context, reply any, step func() error) error {
	if err := c.await(step); err != nil {
		return err
	}
	return c.store.pace(ctx, c.mayWait, proto.Size(reply.(proto.Message)), maxMessageWait)
}

type syncStream struct {
	grpc.ClientStream
	conn syncConn
	ctx  context.Context
}

// RecvMsg implements grpc.ClientStream.
func (s syncStream) RecvMsg(m any) error {
	return s.conn.receive(s.ctx, m, func() error { return s.ClientStream.RecvMsg(m) })
}
