package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer"
)

const (
	formerAddress = "10.0.9.9:7745"
	secondAddress = "10.0.0.2:7745"
)

// watch runs WhileHere beside a node that is being served. The result reports whether WhileHere has asked to reopen the node.
func (p *pool) watch(n *Node) (mustReopen func() bool) {
	var asked atomic.Bool
	go func() {
		moved, err := n.WhileHere(p.t.Context(), func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		})
		if asked.Store(moved); err != nil {
			p.t.Error(err)
		}
	}()
	return asked.Load
}

// misplace makes a node announce formerAddress, which its machine does not have.
func (p *pool) misplace(n *Node) {
	former := place{address: netip.MustParseAddrPort(formerAddress), by: []string{"127.0.0.1:9"}}
	p.must(n.transit(p.t.Context(), func(ctx context.Context) error { return n.moveTo(ctx, former) }))
}

func TestAgentMovesWithoutARestart(t *testing.T) {
	inPool(t, func(p *pool) {
		stays, stop := p.serve(1, p.folder())
		defer stop()
		moves, stop := p.serve(2, p.folder(firstAddress))
		defer stop()
		p.within(time.Minute, "both are in the pool", func() bool { return reachable(stays, moves) })
		listedAt := func() string {
			m, listed := stays.Member(moves.ID())
			if !listed {
				p.t.Fatal("it has left the pool, which would end its leases")
			}
			return m.Address
		}
		p.misplace(moves)
		p.within(time.Second, "it is at its former address", func() bool { return listedAt() == formerAddress })
		p.must(moves.PublishNotice(p.t.Context(), wake.Content{Subnet: netip.MustParsePrefix("10.0.9.0/24")}))

		mustReopen := p.watch(moves)
		p.within(placeEvery, "it has moved", func() bool { return listedAt() == secondAddress && reachable(stays, moves) && !moves.Behind() })
		p.must(moves.PublishNotice(p.t.Context(), wake.Content{Subnet: netip.MustParsePrefix("10.0.0.0/24")}))
		current := moves.gossip.Load()
		time.Sleep(10 * placeEvery)
		if mustReopen() || moves.gossip.Load() != current {
			t.Error("it restarts or rejoins after the move")
		}
	})
}

func TestSuspendedAgentMovesAfterItResumes(t *testing.T) {
	inPool(t, func(p *pool) {
		n, stop := p.serve(1, p.folder())
		defer stop()
		p.misplace(n)
		p.must(n.Suspend(p.t.Context()))
		mustReopen := p.watch(n)
		time.Sleep(time.Minute)
		if len(n.Members()) > 0 {
			t.Error("the new address has ended the suspension")
		}
		p.must(n.Resume(p.t.Context()))
		p.within(placeEvery+time.Second, "it has moved", func() bool { return n.Address() == firstAddress && !mustReopen() })
	})
}

func TestMovedCoordinatorIsReopened(t *testing.T) {
	inPool(t, func(p *pool) {
		p.role = peer.Coordinator
		n, stop := p.serve(1, p.folder())
		defer stop()
		p.misplace(n)
		p.within(time.Second, "it asks to be reopened", p.watch(n))
	})
}

func TestAgentIsReopenedIfItCannotMove(t *testing.T) {
	inPool(t, func(p *pool) {
		n, stop := p.serve(1, p.folder())
		defer stop()
		p.misplace(n)
		n.o.Network.ReopenPackets = func() (net.PacketConn, error) { return nil, errors.New("the port is taken") }
		p.within(time.Second, "it asks to be reopened", p.watch(n))
	})
}
