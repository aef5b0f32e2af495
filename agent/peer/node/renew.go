package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/gossip"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/when"
)

const (
	// maxCoordinators bounds the addresses that are kept at which the coordinator was.
	maxCoordinators = 8
	// renewRetry spaces attempts to renew a certificate.
	renewRetry = 10 * time.Minute
	// While the certificate is not valid, the pause doubles between these bounds instead, unless the coordinator has refused. The peer
	// is then outside the pool, and cannot see when the coordinator's clock is back. That usually takes seconds, and the stewards wait
	// only 20 s for this peer's checkpoints.
	minUrgentRetry = 2 * time.Second
	maxUrgentRetry = 20 * time.Second
	// renewLook is how often a peer checks whether the renewal is due.
	renewLook = time.Minute
)

// keepRenewed renews the certificate when half of its life is over, or if it has not begun because it was made while a clock was ahead.
func (n *Node) keepRenewed(ctx context.Context) {
	var warned time.Time
	var urgentRetry time.Duration
	everyOrWhen(ctx, n.renewNow, func() time.Duration {
		if id, now := n.Identity(), n.o.Wall(); !id.RenewalDue(now) {
			return min(id.RenewAt().Sub(now), renewLook)
		}
		err := n.renew(ctx)
		if err == nil {
			urgentRetry = 0
			if n.Identity().RenewalDue(n.o.Wall()) { // The coordinator's clock differs by days.
				return backoff.Jitter(renewRetry)
			}
			return renewLook
		}
		if ctx.Err() == nil && time.Since(warned) >= renewRetry/2 {
			warned = time.Now()
			n.log.Warn("cannot renew the certificate", "ends", n.Identity().Caller().NotAfter, "err", err)
		}
		if isRefusal(err) || n.Identity().Caller().ValidAt(n.o.Wall()) {
			return backoff.Jitter(renewRetry)
		}
		urgentRetry = backoff.Doubling{First: minUrgentRetry, Max: maxUrgentRetry}.Next(urgentRetry)
		return backoff.Jitter(urgentRetry)
	})
}

// isRefusal reports whether the coordinator has answered a request for renewal, and denied it.
func isRefusal(err error) bool {
	return jobs.KindOf(err) == jobs.Denied && !errors.Is(err, identity.ErrClock)
}

// CheckRenewal returns the coordinator's reason if it has refused to renew the certificate of a state folder, and that renewal is
// still due. The text includes the remedy. If the folder cannot tell, the result is nil.
func CheckRenewal(state string) error {
	dir, id, err := openIdentity(state)
	if err != nil {
		return nil // There is no certificate to renew.
	}
	defer dir.Close() // nothing was written
	if grid, err := LoadGrid(dir); err == nil && grid.RenewalRefused != "" && id.RenewalDue(time.Now()) {
		return jobs.Errorf(jobs.Denied, "the coordinator has refused to renew the certificate: %s", grid.RenewalRefused)
	}
	return nil
}

// saveRefusal stores the coordinator's reason for CheckRenewal.
func (n *Node) saveRefusal(reason string) {
	if n.Grid().RenewalRefused == reason {
		return
	}
	n.changeGrid(func(g *Grid) { g.RenewalRefused = reason })
	if err := n.disk.Do(n.saveSelf); err != nil {
		n.log.Warn("cannot save why the renewal was refused", "err", err)
	}
}

func (n *Node) renew(ctx context.Context) error {
	renew := n.o.Renew
	if renew == nil {
		renew = func(ctx context.Context, old *identity.Identity) (*identity.Identity, []byte, error) {
			dialer := n.newDialer()
			defer dialer.Close() // the coordinator has few places for those whose certificate has ended
			return Renew(ctx, dialer, old, n.coordinators())
		}
	}
	old := n.Identity()
	id, voucher, err := renew(ctx, old)
	if isRefusal(err) {
		n.saveRefusal(err.Error())
	}
	if err != nil {
		return err
	}
	// A coordinator whose clock alone is ahead issues certificates that no agent accepts yet.
	if err := id.CheckClock(n.o.Wall()); err != nil && id.CheckClock(n.gridTime()) != nil {
		return fmt.Errorf("keeping the old certificate instead of the new one: %w", err)
	}
	n.id.Store(id)
	if !old.Caller().ValidAt(n.o.Wall()) && id.Caller().ValidAt(n.o.Wall()) {
		n.Dialer.Reconnect() // Peers refuse calls on connections that were made with the old certificate.
		defer n.recontact()
	}
	n.changeGrid(func(g *Grid) { g.Voucher, g.VoucherEnds, g.RenewalRefused = voucher, endOf(id), "" })
	if n.gossip.Load() != nil {
		n.update(func(s *gossip.State) { s.Voucher = n.voucher() })
	}
	if err := n.disk.Do(n.saveSelf); err != nil {
		n.log.Warn("cannot save the new certificate yet", "err", err)
	}
	return nil
}

// changeGrid changes what this peer knows of the grid, in memory.
func (n *Node) changeGrid(change func(*Grid)) {
	for {
		old := n.grid.Load()
		grid := *old
		change(&grid)
		if n.grid.CompareAndSwap(old, &grid) {
			return
		}
	}
}

// saveSelf writes down who this peer is and what it knows of the grid. The voucher is first and says itself how long it is
// good: with a crash between, it goes with the old certificate as well.
func (n *Node) saveSelf() error {
	n.saving.Lock()
	defer n.saving.Unlock()
	return errors.Join(SaveGrid(n.dir, *n.grid.Load()), n.Identity().Save(n.dir))
}

// learnCoordinator keeps where gossip sees the coordinator, should that have moved: a peer that is off until its certificate
// ends has to ask there before it may hear gossip.
func (n *Node) learnCoordinator(others []peer.Member) {
	i := slices.IndexFunc(others, func(m peer.Member) bool { return m.Role == peer.Coordinator })
	if i < 0 || slices.Contains(n.grid.Load().Coordinators, others[i].Address) {
		return
	}
	n.changeGrid(func(g *Grid) {
		g.Coordinators = trimCoordinators(append([]string{others[i].Address}, g.Coordinators...))
	})
	if err := n.disk.Do(n.saveSelf); err != nil {
		n.log.Warn("cannot save the coordinator's address", "err", err)
	}
}

// renewExpired renews a certificate that ended while this peer was off: without it nobody lets it in.
func (n *Node) renewExpired(ctx context.Context) error {
	ends := when.Earlier(n.Identity().Caller().NotAfter, n.voucher().NotAfter)
	if n.o.Wall().Before(ends) {
		return nil
	}
	n.log.Info("the certificate has expired by this machine's clock; renewing it", "ended", ends)
	ctx, cancel := context.WithTimeout(ctx, enrolTimeout)
	defer cancel()
	if err := n.renew(ctx); errors.Is(err, identity.ErrClock) || jobs.KindOf(err) == jobs.Denied {
		return err
	} else if err != nil {
		return jobs.WithHint(fmt.Errorf("renew the certificate that ended on %s: %w", ends.Format(time.DateTime), err),
			"if today is not %s, correct this machine's clock; otherwise start again when the coordinator runs", n.o.Wall().Format(time.DateOnly))
	}
	return nil
}

// coordinators lists where the coordinator may be: where gossip sees it, where this peer was told to join, and where it was
// seen before.
func (n *Node) coordinators() []string {
	var out []string
	for _, m := range n.Members() {
		if m.Role == peer.Coordinator {
			out = append(out, m.Address)
		}
	}
	return slices.Concat(out, n.o.Join, n.grid.Load().Coordinators)
}
