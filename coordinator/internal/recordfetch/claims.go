package recordfetch

import (
	"context"
	"sync"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// claims are the records that some fetch is pulling now. The zero value has none.
type claims struct {
	mu       sync.Mutex
	released map[jobs.Digest]chan struct{} // the IDs of one part share a channel
}

// take claims the first n of ids that are neither present nor claimed. rest are the IDs that it has not examined.
func (c *claims) take(ids []jobs.Digest, n int, present func(jobs.Digest) bool) (part, rest []jobs.Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.released == nil {
		c.released = map[jobs.Digest]chan struct{}{}
	}
	released := make(chan struct{})
	for rest = ids; len(rest) > 0 && len(part) < n; rest = rest[1:] {
		if id := rest[0]; c.released[id] == nil && !present(id) {
			part, c.released[id] = append(part, id), released
		}
	}
	return part, rest
}

// release ends the claim on a part that take has returned. The part must not be empty.
func (c *claims) release(part []jobs.Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.released[part[0]])
	for _, id := range part {
		delete(c.released, id)
	}
}

// await returns when the current claims on ids are released, or ctx has ended.
func (c *claims) await(ctx context.Context, ids []jobs.Digest) {
	for _, id := range ids {
		c.mu.Lock()
		released := c.released[id]
		c.mu.Unlock()
		if released == nil {
			continue
		}
		if !await.Next(ctx, released) {
			return
		}
	}
}
