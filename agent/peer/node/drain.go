package node

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"idlegrid/agent/peer/gossip"
)

// drains are the reasons for which this peer takes no ledgers and no blobs from others.
type drains struct {
	mu    sync.Mutex        // guards everything below
	why   map[string]string // cause → a sentence for people
	cores int               // offered unless an operator has drained this peer
}

// Drain has this peer take nothing more from others, and tells the pool, for a cause that has a name and a sentence
// for people. Word takes its time: who does not know yet is refused. An empty sentence ends the cause; without any left the peer takes things again.
func (n *Node) Drain(cause, why string) {
	n.drains.mu.Lock()
	defer n.drains.mu.Unlock()
	if n.drains.why == nil {
		n.drains.why = map[string]string{}
	}
	if n.drains.why[cause] = why; why == "" {
		delete(n.drains.why, cause)
	}
	draining := len(n.drains.why) > 0
	n.update(func(s *gossip.State) { s.Draining, s.Cores = draining, n.offeredCores() })
}

// Draining returns why this peer takes nothing from others; empty when it does.
func (n *Node) Draining() string {
	n.drains.mu.Lock()
	defer n.drains.mu.Unlock()
	return strings.Join(slices.Sorted(maps.Values(n.drains.why)), "; ")
}

// DrainedByOperator is the reason that status shows while Grid.Drained is set.
const DrainedByOperator = "an operator has drained this machine"

// applyDrained announces the operator's setting to the pool.
func (n *Node) applyDrained() {
	why := ""
	if n.Grid().Drained {
		why = DrainedByOperator
	}
	n.Drain("operator", why)
}

// offeredCores returns the cores to announce. The caller holds drains.mu, or the node is not running yet.
func (n *Node) offeredCores() int {
	if n.Grid().Drained {
		return 0
	}
	return n.drains.cores
}
