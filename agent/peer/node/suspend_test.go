package node

import (
	"net/netip"
	"testing"
	"time"

	"idlegrid/agent/internal/wake"
	"idlegrid/jobs"
)

func TestSuspendedPeerLeavesAndRejoins(t *testing.T) {
	inPool(t, func(p *pool) {
		ctx := p.t.Context()
		stays, stop := p.serve(1, p.folder())
		defer stop()
		sleeps, stop := p.serve(2, p.folder(stays.Address()))
		defer stop()
		for range 3 {
			p.within(time.Minute, "both are in the pool", func() bool { return reachable(stays, sleeps) && !sleeps.Behind() })
			boot := stays.gossip.Load().Boots()[sleeps.ID()]
			p.must(sleeps.Suspend(ctx))
			p.must(sleeps.Suspend(ctx))
			p.within(2*time.Second, "it has left", func() bool { return len(stays.others()) == 0 && len(sleeps.Members()) == 0 })
			time.Sleep(10 * time.Minute)
			p.must(sleeps.Resume(ctx))
			p.within(2*time.Second, "it is back under a new boot counter", func() bool { return stays.gossip.Load().Boots()[sleeps.ID()] > boot })
		}
	})
}

func TestResumeFailsAfterTheCertificateHasExpired(t *testing.T) {
	inPool(t, func(p *pool) {
		n, stop := p.serve(1, p.folder())
		defer stop()
		p.must(n.Suspend(p.t.Context()))
		time.Sleep(2 * life)
		if err := n.Resume(p.t.Context()); jobs.KindOf(err) != jobs.Expired || len(n.Members()) > 0 {
			t.Errorf("%v, with the members %v", err, n.Members())
		}
		p.within(time.Second, "it asks to be reopened", p.watch(n))
	})
}

func TestNoticesSpreadAndOutliveARestart(t *testing.T) {
	inPool(t, func(p *pool) {
		pc, stopPC := p.serve(1, p.folder())
		p.must(pc.PublishNotice(p.t.Context(), wake.Content{Subnet: netip.MustParsePrefix("10.0.0.0/24")}))
		state := p.folder(pc.Address())
		late, stop := p.serve(2, state)
		p.within(10*time.Second, "a peer that joins later has the notice", late.Notices.AnyWakeKey)
		stopPC()
		stop()
		restarted, stop := p.serve(2, state)
		defer stop()
		if !restarted.Notices.AnyWakeKey() {
			t.Error("the notice was not saved")
		}
	})
}
