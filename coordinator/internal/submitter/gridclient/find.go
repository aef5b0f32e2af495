package gridclient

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
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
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
func (g *Client) firstListing(ctx context.Context, addresses []string) (*listing, error) {
	lists := make([]*listing, len(addresses))
	within, enough := context.WithCancel(ctx)
	defer enough()
	var refusal atomic.Pointer[error] // explains more than the silence of other peers
	ask := func(ctx context.Context, i int) (err error) {
		if lists[i], err = g.list(ctx, addresses[i]); err != nil {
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
			return nil, g.explainRefusal(*cause)
		}
		if isBusy(err) {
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
func (g *Client) findPeers(ctx context.Context) error {
	kept, err := node.LoadPeers(g.config)
	if err != nil && jobs.KindOf(err) != jobs.Corrupt { // A damaged list is only a cache, and is rewritten below.
		return err
	}
	found, err := g.trustedListing(ctx, unique(append(slices.Clone(g.known.Coordinators), kept...)))
	if err != nil {
		return err
	}
	slices.SortStableFunc(found.members, func(a, b peer.Member) int { return cmp.Compare(a.Class, b.Class) })
	g.pool.Store(&poolView{members: found.members, source: found.address, seen: time.Now(), dataOffline: found.dataOffline})
	if m, err := g.coordinatorMember(); err == nil && !slices.Contains(g.known.Coordinators, m.Address) {
		g.known.Coordinators = append([]string{m.Address}, g.known.Coordinators...) // it has moved, and renews certificates
		_ = node.SaveGrid(g.config, g.known)                                        // on a full disk the pool tells again
	}
	var seen []string
	for _, m := range g.Members() {
		seen = append(seen, m.Address)
	}
	// Those seen before stay behind the others: a peer that has just started sees nobody but itself.
	seen = unique(append(seen, kept...))
	if !slices.Equal(seen[:min(len(seen), node.MaxPeers)], kept) { // else there is no need of waiting for the disk
		_ = node.SavePeers(g.config, seen) // on a full disk the next verb looks a little longer
	}
	return nil
}

// HasStewards reports whether a view of the pool has anybody who keeps records.
func HasStewards(members []peer.Member) bool {
	return slices.ContainsFunc(members, peer.Member.Eligible)
}

// unique leaves the first of each.
func unique(list []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(list, func(s string) bool {
		again := seen[s]
		seen[s] = true
		return again
	})
}

// list asks the peer at an address who is in the pool, and who is revoked.
func (g *Client) list(ctx context.Context, address string) (*listing, error) {
	l := &listing{address: address}
	err := g.Call(ctx, peer.Member{Address: address}, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		var server grpcpeer.Peer
		reply, err := gridv1.NewMembersClient(conn).List(ctx, &gridv1.ListRequest{}, grpc.Peer(&server))
		if err != nil {
			return err
		}
		l.from, l.dataOffline = rpc.Server(&server), reply.GetDataOffline()
		if l.members, err = node.MembersFromProto(reply); err != nil {
			return err
		}
		return g.syncRevocations(ctx, conn, reply.GetRevoked())
	})
	if err != nil {
		return nil, err
	}
	return l, nil
}

// coordinator returns the coordinator as a peer for blobs, too, if it answers.
func (g *Client) coordinator(ctx context.Context) (blobs.Peer, error) {
	m, err := g.coordinatorMember()
	if err != nil {
		return blobs.Peer{}, err
	}
	if err := g.Call(ctx, m, rpc.Ping); err != nil {
		return blobs.Peer{}, err
	}
	conn, err := g.dialer.Conn(m.Address, m.ID)
	return blobs.Peer{ID: m.ID, Conn: conn}, err
}

// coordinatorMember returns the coordinator as the pool sees it.
func (g *Client) coordinatorMember() (peer.Member, error) {
	members := g.Members()
	switch i := slices.IndexFunc(members, func(m peer.Member) bool { return m.Role == peer.Coordinator }); {
	case i < 0:
		return peer.Member{}, jobs.Errorf(jobs.Unavailable, "it is not in the pool")
	case members[i].HasOldProtocol():
		return peer.Member{}, jobs.Errorf(jobs.Unsupported, "the coordinator is older than %s, which this gridctl needs", peer.OldestRelease)
	default:
		return members[i], nil
	}
}

// needsCoordinator explains an error that may come from the coordinator's absence or version.
func needsCoordinator(what string, err error) error {
	if jobs.KindOf(err) == jobs.Unsupported && jobs.HintOf(err) == "" {
		return jobs.WithHint(err, "ask the operator to upgrade gridcoordinator")
	}
	if jobs.KindOf(err) != jobs.Unavailable || isBusy(err) {
		return err
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%s needs the coordinator: %w", what, err),
		"submitted jobs keep running without it; try again when it runs")
}
