package gridclient

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/node"
)

// ForNode returns a short-lived client that reads jobs and results with the identity and connections of a running peer. It has
// no login, so it cannot submit or publish. The coordinator may read every job: the caller must check on whose behalf
// it does so.
func ForNode(n *node.Node) (*Client, error) {
	g := &Client{dialer: n.Dialer, node: n, transfers: blobs.NewClient(n.Blobs, n.Dialer, n.Identity().Key)}
	g.packBudget = semaphore.NewWeighted(0) // A server keeps only small packs in memory.
	g.id.Store(n.Identity())
	g.usePoolOfNode()
	if err := g.openCopies(); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	g.Store.Revoke(n.Store.Revoked()) // Stewards withhold the reports of revoked agents from users, but not from peers.
	return g, nil
}

// usePoolOfNode copies the node's view of the pool. loadJobs asks the first members, so the node itself comes first: agents may
// not have the newest jobs yet.
func (g *Client) usePoolOfNode() {
	members := slices.Clone(g.node.Members())
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == g.node.ID() }); i > 0 {
		members[0], members[i] = members[i], members[0]
	}
	g.pool.Store(&poolView{members: members, seen: time.Now(), dataOffline: g.node.Notices.DataOffline()})
}
