package connection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcpeer "google.golang.org/grpc/peer"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// nextAddress is how long an address may take before the next one is tried as well. Those of PCs that are off
// say nothing at all.
const nextAddress = 200 * time.Millisecond

// listing is one peer's answer to the question who is in the pool.
type listing struct {
	address     string
	from        identity.Caller
	members     []peer.Member
	dataOffline bool
}

// firstListing asks the addresses in turn who is in the pool. The first answer counts, unless that peer has just started and
// sees no steward: then the others get a little time.
func (c *Conn) firstListing(ctx context.Context, addresses []string) (*listing, error) {
	lists := make([]*listing, len(addresses))
	within, enough := context.WithCancel(ctx)
	defer enough()
	var refusal atomic.Pointer[error] // explains more than the silence of other peers
	ask := func(ctx context.Context, i int) (err error) {
		if lists[i], err = c.list(ctx, addresses[i]); err != nil {
			if errors.Is(err, rpc.ErrRefused) || errors.Is(err, identity.ErrClock) {
				refusal.Store(new(err))
			}
			return err
		}
		if !HasStewards(lists[i].members) {
			time.AfterFunc(hastyTimeout, enough)
			return jobs.Errorf(jobs.Unavailable, "%s sees no agent that keeps records", addresses[i])
		}
		return nil
	}
	answers, err := question{enough: 1, hedge: nextAddress, ask: ask}.of(within, len(addresses))
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	first := slices.IndexFunc(lists, func(l *listing) bool { return l != nil && HasStewards(l.members) })
	if answers == 0 {
		first = slices.IndexFunc(lists, func(l *listing) bool { return l != nil })
	}
	if first < 0 {
		if cause := refusal.Load(); cause != nil {
			return nil, c.explainRefusal(*cause)
		}
		if IsBusy(err) {
			return nil, err
		}
		if err == nil {
			err = jobs.Errorf(jobs.Unavailable, "no address of a peer is known")
		}
		return nil, jobs.WithHint(fmt.Errorf("no peer of the grid answers, the last: %w", err),
			"check the network, and that the coordinator or an agent runs")
	}
	return lists[first], nil
}

// findPeers asks the coordinator, then the peers that were seen last, who is in the pool.
func (c *Conn) findPeers(ctx context.Context) error {
	kept, err := node.LoadPeers(c.config)
	if err != nil && jobs.KindOf(err) != jobs.Corrupt { // A damaged list is only a cache, and is rewritten below.
		return err
	}
	found, err := c.trustedListing(ctx, lists.Unique(append(slices.Clone(c.known.Coordinators), kept...)))
	if err != nil {
		return err
	}
	slices.SortStableFunc(found.members, func(a, b peer.Member) int { return cmp.Compare(a.Class, b.Class) })
	c.pool.Store(&poolView{members: found.members, source: found.address, seen: time.Now(), dataOffline: found.dataOffline})
	if m, err := c.CoordinatorMember(); err == nil && !slices.Contains(c.known.Coordinators, m.Address) {
		c.known.Coordinators = append([]string{m.Address}, c.known.Coordinators...) // The coordinator has moved, and it renews certificates.
		_ = node.SaveGrid(c.config, c.known)                                        // If the disk is full, the next client gets the address from the pool again.
	}
	seen := lists.Map(c.Members(), func(m peer.Member) string { return m.Address })
	// Those seen before stay behind the others: a peer that has just started sees nobody but itself.
	seen = lists.Unique(append(seen, kept...))
	if !slices.Equal(seen[:min(len(seen), node.MaxPeers)], kept) { // An unchanged list needs no write.
		_ = node.SavePeers(c.config, seen) // If the disk is full, the next command only takes longer to find a peer.
	}
	return nil
}

// HasStewards reports whether a view of the pool has anybody who keeps records.
func HasStewards(members []peer.Member) bool {
	return slices.ContainsFunc(members, peer.Member.Eligible)
}

// list asks the peer at an address who is in the pool, and who is revoked.
func (c *Conn) list(ctx context.Context, address string) (*listing, error) {
	l := &listing{address: address}
	err := c.Call(ctx, peer.Member{Address: address}, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		var server grpcpeer.Peer
		reply, err := gridv1.NewMembersClient(conn).List(ctx, &gridv1.ListRequest{}, grpc.Peer(&server))
		if err != nil {
			return err
		}
		l.from, l.dataOffline = rpc.Server(&server), reply.GetDataOffline()
		if l.members, err = node.MembersFromProto(reply); err != nil {
			return err
		}
		return c.syncRevocations(ctx, conn, reply.GetRevoked())
	})
	if err != nil {
		return nil, err
	}
	return l, nil
}

// UnreachableLast moves the agents that peers cannot reach to the end.
func UnreachableLast(members []peer.Member) []peer.Member {
	var first, last []peer.Member
	for _, m := range members {
		if m.Role == peer.Agent && !m.Reachable {
			last = append(last, m)
		} else {
			first = append(first, m)
		}
	}
	return append(first, last...)
}
