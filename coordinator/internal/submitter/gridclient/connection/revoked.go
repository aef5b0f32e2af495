package connection

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// secondOpinions is how many more agents are asked for revocations when an agent has described the pool. A revoked one
	// would not report its own revocation.
	secondOpinions = 2
	// secondOpinionTimeout bounds the wait for them, and secondOpinionHedge the wait for one before the next is asked as well.
	secondOpinionTimeout = 250 * time.Millisecond
	secondOpinionHedge   = 25 * time.Millisecond
)

// revocations is the client's list of revoked keys. The zero value is empty.
type revocations struct {
	mu   sync.Mutex // guards list and orders its writes to disk
	list identity.Revocations
}

func (r *revocations) get() identity.Revocations {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list
}

func (r *revocations) check(id jobs.KeyID) error { return r.get().Check(id) }

// explainRefusal replaces the TLS error of a peer that has refused this login. The client has verified that peer, so both are of the
// same grid, and it renews an expired certificate before it calls. That leaves a revocation, or a wrong clock on the peer.
func (c *Conn) explainRefusal(err error) error {
	if !errors.Is(err, rpc.ErrRefused) {
		return err
	}
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "the grid refuses this login: its key %s was revoked, unless the grid's machines have the wrong date", c.ID().Short()),
		"the operator finds the reason with gridcoordinator revoke --list; to log in again, ask for a new token and run: gridctl login TOKEN --context NAME")
}

// Revoked returns the revoked keys that this client knows of.
func (c *Conn) Revoked() identity.Revocations { return c.revoked.get() }

// Voided returns the keys whose results no longer count, as far as this client knows.
func (c *Conn) Voided() (keys []jobs.KeyID) {
	for _, r := range c.revoked.get().All() {
		if !r.Left && !r.Filler {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

// loadRevocations reads the list that is stored with the login. A damaged one counts as empty, and the first peer replaces it.
func (c *Conn) loadRevocations() {
	if list, err := node.LoadRevocations(c.config.FS(), c.Identity().Root); err == nil {
		c.revoked.list = list
	}
}

// syncRevocations exchanges lists with a peer whose digest differs. A peer that sends none is too old for that call.
func (c *Conn) syncRevocations(ctx context.Context, conn grpc.ClientConnInterface, digest []byte) error {
	own := c.revoked.get()
	if ownDigest := own.Digest(); len(digest) == 0 || bytes.Equal(digest, ownDigest[:]) {
		return nil
	}
	reply, err := gridv1.NewMembersClient(conn).Revoked(ctx, own.ToProto())
	if err != nil {
		return err
	}
	list, err := identity.RevocationsFromProto(reply, c.Identity().Root)
	if jobs.KindOf(err) == jobs.Expired { // The peer has yet to get the list of the current issuer.
		return nil
	}
	if err != nil {
		return err
	}
	c.revoked.mu.Lock()
	defer c.revoked.mu.Unlock()
	if c.revoked.list.Covers(list) || !list.Covers(c.revoked.list) { // Only the coordinator can merge lists that have diverged.
		return nil
	}
	c.revoked.list = list
	if c.OnRevoked != nil {
		c.OnRevoked(list)
	}
	_ = node.SaveRevocations(c.config, list) // If the disk is full, the next client fetches the list again.
	return nil
}

// trustedListing returns the pool without revoked members, as described by a peer that is not revoked.
func (c *Conn) trustedListing(ctx context.Context, addresses []string) (*listing, error) {
	for {
		found, err := c.firstListing(ctx, addresses)
		if err != nil {
			return nil, err
		}
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return a == found.address })
		if found.from.Role != peer.Coordinator {
			c.askForRevocations(ctx, addresses)
		}
		if revoked := c.revoked.get(); !revoked.Has(found.from.ID) {
			found.members = slices.DeleteFunc(found.members, func(m peer.Member) bool { return revoked.Has(m.ID) })
			return found, nil
		}
	}
}

// askForRevocations briefly asks the agents at some of the addresses for revocations.
func (c *Conn) askForRevocations(ctx context.Context, addresses []string) {
	agents := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return slices.Contains(c.known.Coordinators, a) })
	ctx, cancel := context.WithTimeout(ctx, secondOpinionTimeout)
	defer cancel()
	ask := func(ctx context.Context, i int) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		_, err := c.list(ctx, agents[i])
		return err
	}
	_, _ = question{enough: secondOpinions, hedge: secondOpinionHedge, ask: ask}.of(ctx, len(agents)) // All of them may be off.
}
