package node

import (
	"slices"
	"strings"
	"sync"

	"idlegrid/agent/peer/gossip"
)

// drains are the reasons for which this peer takes no ledgers and no blobs from others.
type drains struct {
	mu    sync.Mutex             // guards everything below
	why   map[string]drainReason // by cause
	cores int                    // offered unless an operator has drained this peer
}

type drainReason struct {
	text   string
	public bool // the text may leave this machine
}

// privateDrainText replaces all private reasons, so that other machines cannot tell them apart.
const privateDrainText = "it cannot write to its state folder, or its network is metered"

// Drain makes this peer refuse ledgers and blobs, and announces that to the pool. cause is a key, and why is a sentence that is
// shown only on this machine. An empty sentence ends the cause. The peer accepts data again when no cause is left.
func (n *Node) Drain(cause, why string) { n.drain(cause, drainReason{text: why}) }

// DrainPublicly is like Drain, but operators may read the sentence. It must reveal nothing about the machine's owner.
func (n *Node) DrainPublicly(cause, why string) { n.drain(cause, drainReason{text: why, public: true}) }

func (n *Node) drain(cause string, why drainReason) {
	n.drains.mu.Lock()
	defer n.drains.mu.Unlock()
	if n.drains.why == nil {
		n.drains.why = map[string]drainReason{}
	}
	if n.drains.why[cause] = why; why.text == "" {
		delete(n.drains.why, cause)
	}
	draining := len(n.drains.why) > 0
	n.update(func(s *gossip.State) { s.Draining, s.Cores = draining, n.offeredCores() })
}

// Draining returns why this peer takes nothing from others, or "". The text must stay on this machine.
func (n *Node) Draining() string {
	text, _ := n.drains.describe()
	return text
}

// PublicDraining is Draining for other machines.
func (n *Node) PublicDraining() string {
	if text, public := n.drains.describe(); public {
		return text
	}
	return privateDrainText
}

// describe joins the reasons, and reports whether all of them are public.
func (d *drains) describe() (text string, public bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var texts []string
	public = true
	for _, reason := range d.why {
		texts, public = append(texts, reason.text), public && reason.public
	}
	slices.Sort(texts)
	return strings.Join(texts, "; "), public
}

// DrainedByOperator is the reason that status shows while Grid.Drained is set.
const DrainedByOperator = "an operator has drained this machine"

// applyDrained announces the operator's setting to the pool.
func (n *Node) applyDrained() {
	why := ""
	if n.Grid().Drained {
		why = DrainedByOperator
	}
	n.DrainPublicly("operator", why)
}

// offeredCores returns the cores to announce. The caller holds drains.mu, or the node is not running yet.
func (n *Node) offeredCores() int {
	if n.Grid().Drained {
		return 0
	}
	return n.drains.cores
}
