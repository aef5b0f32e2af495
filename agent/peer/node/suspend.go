package node

import (
	"context"
	"errors"
	"fmt"
	"net"

	"idlegrid/jobs"
)

// transition asks Serve to suspend, resume or move the node.
type transition struct {
	apply func(serving context.Context) error
	done  chan error
}

// Suspend makes this peer leave the pool and stop its background work, because its machine is about to sleep. It keeps its
// files open. ctx bounds only the wait for Serve to take the request.
func (n *Node) Suspend(ctx context.Context) error {
	if n.o.Network.ReopenPackets == nil {
		return jobs.Errorf(jobs.Unsupported, "this peer's network cannot be reopened after sleep")
	}
	return n.transit(ctx, func(context.Context) error { return n.suspend() })
}

// Resume makes a suspended peer rejoin the pool. After an error it stays suspended, and must be closed and opened again, which
// WhileHere reports. That happens, for example, if its certificate has expired.
func (n *Node) Resume(ctx context.Context) error { return n.transit(ctx, n.resume) }

func (n *Node) transit(ctx context.Context, apply func(context.Context) error) error {
	t := transition{apply: apply, done: make(chan error, 1)}
	select {
	case n.transitions <- t:
		return <-t.done
	case <-ctx.Done():
		return jobs.Errorf(jobs.Unavailable, "this peer is not serving: %w", context.Cause(ctx))
	}
}

// serveTransitions applies the requested transitions one at a time, until ctx ends.
func (n *Node) serveTransitions(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case t := <-n.transitions:
			t.done <- t.apply(ctx)
		}
	}
}

func (n *Node) suspend() error {
	if n.suspended.Load() {
		return nil
	}
	n.stopDuties()
	n.suspended.Store(true)
	n.leavePool()
	err := n.gossip.Load().Close()
	n.Dialer.Reconnect() // Connections do not survive sleep.
	n.membersChanged()
	return err
}

// resume starts gossip from scratch. The old list of members would name PCs that have gone to sleep since, for minutes.
func (n *Node) resume(ctx context.Context) error {
	if !n.suspended.Load() {
		return nil
	}
	n.Dialer.Reconnect() // Connections are in back-off after a suspension, and dead after a change of address.
	if err := n.restartGossip(); err != nil {
		n.gossipFailed.Store(true)
		return err
	}
	n.outcast.Store(false)
	n.caughtUp.Store(false)
	n.searched.Store(false)
	n.suspended.Store(false)
	n.membersChanged()
	n.Notices.Resumed()
	n.stopDuties = n.startDuties(ctx)
	return nil
}

// restartGossip replaces the closed gossip by one with a new boot counter.
func (n *Node) restartGossip() error {
	boot, err := n.Store.NextBoot()
	if err != nil {
		return err
	}
	packets, err := n.o.Network.ReopenPackets()
	if err != nil {
		return fmt.Errorf("open the gossip port again: %w", err)
	}
	if err := n.startGossip(boot, packets); err != nil {
		return errors.Join(err, jobs.Ignore(packets.Close(), net.ErrClosed))
	}
	return nil
}
