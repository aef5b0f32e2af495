package recordfetch

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxListed bounds the memory that one peer's listing can take. It is many times the reports of a full shard.
const maxListed = 1 << 20

// receive calls Pull, and passes each reply on.
func receive(ctx context.Context, conn grpc.ClientConnInterface, req *gridv1.PullRequest, handle func(*gridv1.PullReply) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := gridv1.NewRecordsClient(conn).Pull(ctx, req)
	if err != nil {
		return err
	}
	for {
		reply, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case len(reply.GetRecords())+len(reply.GetIds())+len(reply.GetCursor()) == 0:
			return errEndless("an empty message")
		}
		if err := handle(reply); err != nil {
			return err
		}
	}
}

func errEndless(sign string) error {
	return jobs.Errorf(jobs.Corrupt, "the answer to a pull does not end: the peer has sent %s", sign)
}

// listing collects the answer to a gridv1.Listing.
type listing struct {
	ids    []jobs.Digest
	cursor []byte // the request's, until the peer sends another
	ended  bool
}

func (l *listing) add(reply *gridv1.PullReply) error {
	if len(reply.GetRecords()) > 0 { // Otherwise its list would count as empty.
		return jobs.Errorf(jobs.Unsupported, "the machine that has the records is older than %s; the operator must upgrade it", peer.OldestRelease)
	}
	if l.ended || len(l.ids)+len(reply.GetIds()) > maxListed {
		return errEndless("too long a list")
	}
	for _, raw := range reply.GetIds() {
		id, err := jobs.DigestFromBytes(raw)
		if err != nil {
			return err
		}
		l.ids = append(l.ids, id)
	}
	if cursor := reply.GetCursor(); len(cursor) > 0 {
		l.cursor, l.ended = cursor, true
	}
	return nil
}
