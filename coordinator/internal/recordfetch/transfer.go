package recordfetch

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// Missing records are pulled in parts that take about partTime. So a slow peer gets a small share of them, and a slow link
	// builds up no long queue.
	partTime         = time.Second
	minPart, maxPart = 16, 512
	// minListed is the number of IDs from which a message counts as progress. A few at a time could go on for weeks.
	minListed = 256
	// claimTimeout is how long a fetch waits for the parts that others are pulling, before it asks its own peer for them.
	claimTimeout = 5 * time.Second
)

// transfer is one call of Fetch.
type transfer struct {
	*Fetcher
	conn       grpc.ClientConnInterface
	query      Query
	partSize   int
	received   map[jobs.Digest]bool // valid records
	progressed func()               // restarts the stall timeout
}

// run returns the cursor for the next fetch. It does not advance past a record that the sink has refused, because the sink may
// accept it later. A listed record that the peer does not send is void, or was displaced.
func (t *transfer) run(ctx context.Context, cursor []byte) (next []byte, err error) {
	listed, err := t.list(ctx, cursor)
	if err != nil {
		return nil, err
	}
	t.progressed()
	if err := t.pullShare(ctx, listed.ids); err != nil {
		return nil, err
	}
	next = listed.cursor
	// Another fetch may have failed, or a statement may have arrived before its manifest.
	for part := range slices.Chunk(slices.DeleteFunc(listed.ids, t.sink.Has), t.partSize) {
		refused, err := t.pull(ctx, part)
		if err != nil {
			return nil, err
		}
		if refused {
			next = cursor
		}
	}
	return next, nil
}

// list returns the IDs that the peer has added since a cursor.
func (t *transfer) list(ctx context.Context, cursor []byte) (*listing, error) {
	req := t.query.request()
	req.Listing = &gridv1.Listing{Cursor: cursor, Jobs: t.query.Jobs}
	l := &listing{cursor: cursor}
	return l, receive(ctx, t.conn, req, func(reply *gridv1.PullReply) error {
		if len(reply.GetIds()) >= minListed {
			t.progressed()
		}
		return l.add(reply)
	})
}

// pullShare pulls the missing records that no other fetch is pulling, and then waits for the other fetches.
func (t *transfer) pullShare(ctx context.Context, ids []jobs.Digest) error {
	for rest := ids; len(rest) > 0; {
		var part []jobs.Digest
		if part, rest = t.claims.take(rest, t.partSize, t.sink.Has); len(part) == 0 {
			break
		}
		start := time.Now()
		_, err := t.pull(ctx, part)
		if t.claims.release(part); err != nil {
			return err
		}
		if took := time.Since(start); took < partTime/2 {
			t.partSize = min(2*t.partSize, maxPart)
		} else if took > partTime {
			t.partSize = max(t.partSize/2, minPart)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	t.claims.await(ctx, ids)
	return nil
}

// pull fetches records by their IDs, and reports whether the sink has refused any.
func (t *transfer) pull(ctx context.Context, ids []jobs.Digest) (anyRefused bool, err error) {
	req := t.query.request()
	req.Ids = jobs.IDsToProto(ids)
	count := 0
	err = receive(ctx, t.conn, req, func(reply *gridv1.PullReply) error {
		if count += len(reply.GetRecords()); count > len(ids) || len(reply.GetRecords()) == 0 {
			return errEndless("more than was requested")
		}
		refused, err := t.keep(ctx, reply)
		anyRefused = anyRefused || refused
		return err
	})
	return anyRefused, err
}

// keep gives the records of a reply to the sink. Only a valid record that the peer has not sent before counts as progress.
func (t *transfer) keep(ctx context.Context, reply *gridv1.PullReply) (anyRefused bool, err error) {
	offers, err := records.RecordsFromProto(reply.GetRecords())
	if err != nil {
		return false, err
	}
	kept, refused, err := t.sink.Add(ctx, offers, false)
	before := len(t.received)
	for _, id := range kept {
		t.received[id] = true
	}
	if len(t.received) > before {
		t.progressed()
	}
	return len(refused) > 0, err
}
