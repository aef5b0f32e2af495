package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// placeEvery is how often a node checks its address. Gossip takes at least 20 s to declare the old address dead, which would
	// end the agent's leases.
	placeEvery = 10 * time.Second
	// networkEvery replaces placeEvery while the node waits for its first network.
	networkEvery = 2 * time.Second
)

// WhileHere calls run, which must serve the node, and keeps the node in the pool until run returns. If the machine's address
// changes, or peers permanently count the node as dead, an agent rejoins without interrupting run.
//
// WhileHere cancels run and reports moved if the caller must close the node and open it again. That is the case if a coordinator
// needs to rejoin, if rejoining or Resume has failed, or if the records are damaged.
func (n *Node) WhileHere(ctx context.Context, run func(context.Context) error) (moved bool, err error) {
	here, leave := context.WithCancel(ctx)
	damaged := false
	var watching sync.WaitGroup
	watching.Go(func() {
		every(here, func() time.Duration {
			if err := n.stayInPool(here); err != nil && here.Err() == nil {
				n.log.Warn("restarting to rejoin the pool", "err", err)
				moved = true
				leave()
			}
			if n.place.Load().nowhere {
				return networkEvery
			}
			return placeEvery
		})
	})
	watching.Go(func() {
		select {
		case <-here.Done():
		case <-n.damaged:
			n.log.Error("restarting to recover from damaged records", "err", n.Store.Damage())
			damaged = true
			leave()
		}
	})
	err = run(here)
	leave()
	watching.Wait()
	return (moved || damaged) && ctx.Err() == nil, err
}

// stayInPool rejoins the pool if that is necessary. After an error, the node must be reopened.
func (n *Node) stayInPool(ctx context.Context) error {
	if n.gossipFailed.Load() {
		return errors.New("gossip did not restart after sleep")
	}
	if !n.outcast.Load() && !n.place.Load().left(ctx) {
		return nil
	}
	// A coordinator has no units to lose, and its web UI depends on its address.
	if n.o.Network.ReopenPackets == nil || !n.isAgent() {
		return fmt.Errorf("peers no longer find this node at %s", n.Address())
	}
	to, err := n.findPlace(ctx)
	if err != nil {
		return err
	}
	return n.transit(ctx, func(serving context.Context) error { return n.moveTo(serving, to) })
}

// moveTo restarts gossip and the outgoing connections. The listener stays, because an address can change only if the node
// listens on every interface.
//
// The node does not announce that it leaves, because stewards would end its leases. Peers replace the old member when they see
// the higher boot counter.
func (n *Node) moveTo(ctx context.Context, to place) error {
	if n.suspended.Load() {
		return nil // The first check after Resume moves it.
	}
	n.log.Info("rejoining the pool", "address", to.address, "was", n.Address())
	n.stopDuties()
	n.suspended.Store(true)
	n.setPlace(to)
	if err := errors.Join(n.gossip.Load().Close(), n.announceIfWritable()); err != nil {
		return err
	}
	return n.resume(ctx)
}

// findPlace returns where the known peers would reach this node now.
func (n *Node) findPlace(ctx context.Context) (place, error) {
	peers, err := n.knownPeers()
	if err != nil {
		return place{}, err
	}
	return placeOf(ctx, n.o.Network, n.o.Advertise, peers)
}

// setPlace sets the node's address, and forgets whether peers could reach the previous one.
func (n *Node) setPlace(at place) {
	n.place.Store(&at)
	n.knownUnreachable.Store(false)
	n.unreachable.Store(nil)
	if at.nowhere {
		n.unreachable.Store(new(fmt.Sprintf("this machine has no network yet: there is no route to any known peer (%d)", len(at.by))))
		n.log.Warn("alone until this machine has a network: no route to any known peer", "peers", len(at.by),
			"hint", "if peers can reach it anyway, give its address with --advertise IP:port")
	}
}
