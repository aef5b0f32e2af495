package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
)

const (
	// lockoutTimeout bounds the wait for a coordinator that may be off.
	lockoutTimeout = 2 * time.Second
	// lockoutEvery is how often an agent that sees no peers asks whether its key is refused.
	lockoutEvery = time.Minute

	howToRejoin = "to join again, stop the agent, empty its state folder and run `gridagent join` with a new token"
)

// CheckLockout returns an error if the key of an agent's state folder is known to be revoked, or the coordinator refuses it.
// The error's text includes the remedy. If neither the folder nor the coordinator can tell, the result is nil.
func CheckLockout(ctx context.Context, state string) error {
	dir, id, err := openIdentity(state)
	if err != nil {
		return nil // There is no key to refuse.
	}
	defer dir.Close() // nothing was written
	if list, err := LoadRevocations(dir.FS(), id.Root); err == nil && list.Has(id.ID()) {
		return lockout(list, id.ID(), false)
	}
	dialer := rpc.NewDialer(rpc.DialOptions{Identity: func() *identity.Identity { return id }, Root: id.Root})
	defer dialer.Close()
	grid, err := LoadGrid(dir)
	return lockout(identity.Revocations{}, id.ID(), err == nil && coordinatorRefuses(ctx, dialer, grid.Coordinators))
}

// Lockout is CheckLockout for a running agent. It uses the coordinator's last answer.
func (n *Node) Lockout() error { return lockout(n.Revocations(), n.ID(), n.keyRefused.Load()) }

func lockout(list identity.Revocations, key jobs.KeyID, refused bool) error {
	if err := list.Check(key); err != nil {
		return jobs.Errorf(jobs.Denied, "%s; %s", err.Error(), howToRejoin)
	}
	if refused {
		return jobs.Errorf(jobs.Denied, "the grid refuses the key %s: it was revoked or has left, unless the coordinator's clock is wrong; %s",
			key.Short(), howToRejoin)
	}
	return nil
}

// probeLockout finds out whether an agent sees no peers because its key is refused, and logs that once.
func (n *Node) probeLockout(ctx context.Context) {
	if n.Identity().Caller().Role != peer.Agent || n.Lockout() != nil || !coordinatorRefuses(ctx, n.Dialer, n.coordinators()) {
		return
	}
	n.keyRefused.Store(true)
	n.log.Error("this machine is not in the grid any more", "err", n.Lockout())
}

// coordinatorRefuses reports whether the coordinator refuses the dialer's certificate at one of the addresses. A refusal by an
// agent does not count, because agents also refuse an expired certificate that can still be renewed.
func coordinatorRefuses(ctx context.Context, d *rpc.Dialer, addresses []string) bool {
	ctx, cancel := context.WithTimeout(ctx, lockoutTimeout)
	defer cancel()
	var refused atomic.Bool
	var probes sync.WaitGroup
	for _, address := range addresses {
		probes.Go(func() {
			server, err := d.Probe(ctx, address)
			if denied := errors.Is(err, rpc.ErrRefused); server.Role == peer.Coordinator && (err == nil || denied) {
				refused.CompareAndSwap(false, denied)
				cancel()
			}
		})
	}
	probes.Wait()
	return refused.Load()
}
