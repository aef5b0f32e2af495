package steward

import (
	"sync"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// placement finds the stewards for calls from peers. Ranking the pool in each call would cost the square of its size.
type placement struct {
	mu     sync.Mutex // guards places
	places peer.Places
}

// stewards is peer.Stewards. The caller must not change members afterwards.
func (p *placement) stewards(shard jobs.ShardID, members []peer.Member) []peer.Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.places.See(members)
	return p.places.Stewards(shard)
}
