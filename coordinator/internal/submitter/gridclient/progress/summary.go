package progress

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// lesseesLife is how long a list of lessees is kept for the next polls.
const lesseesLife = time.Minute

// Summary asks one steward for the counts of a shard.
func (t *Tracker) Summary(ctx context.Context, shard jobs.ShardID, m peer.Member) (*gridv1.SummaryReply, error) {
	known := t.lessees.get(shard)
	req := &gridv1.SummaryRequest{Shard: records.ShardToProto(shard), KnownLessees: steward.LesseesDigest(known)}
	reply, err := t.conn.Ask(ctx, m, gridv1.NewStewardClient, gridv1.StewardClient.Summary, req)
	if err != nil {
		return nil, err
	}
	if reply.GetSameLessees() {
		reply.Lessees = known
	} else if len(reply.GetLessees()) > 0 { // Only one of the stewards grants leases.
		t.lessees.put(shard, reply.GetLessees())
	}
	return reply, nil
}

// lesseeCache has the last lessees of the polled shards. In a large pool they would be most of each reply. The zero value is empty.
type lesseeCache struct {
	mu      sync.Mutex
	byShard map[jobs.ShardID]cachedLessees
}

type cachedLessees struct {
	ids      [][]byte
	received time.Time
}

func (c *lesseeCache) get(shard jobs.ShardID) [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.byShard[shard].ids)
}

func (c *lesseeCache) put(shard jobs.ShardID, ids [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byShard == nil {
		c.byShard = map[jobs.ShardID]cachedLessees{}
	}
	maps.DeleteFunc(c.byShard, func(_ jobs.ShardID, l cachedLessees) bool { return time.Since(l.received) > lesseesLife })
	c.byShard[shard] = cachedLessees{slices.Clone(ids), time.Now()}
}
