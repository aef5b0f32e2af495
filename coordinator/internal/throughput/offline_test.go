package throughput_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/accounts"
	gridv1 "idlegrid/proto/grid/v1"
)

func (p *pool) machines() []*gridv1.EnrolledMachine {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.enrolled
}

// enrol replaces the inventory. A draining member is entered as drained.
func (p *pool) enrol(agents ...peer.Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.enrolled = nil
	for _, a := range agents {
		p.enrolled = append(p.enrolled, &gridv1.EnrolledMachine{
			Id: a.ID[:], Class: gridv1.Class(a.Class), Entry: &gridv1.MachineEntry{Drained: new(a.Draining)},
		})
	}
}

// newOffice enrols office PCs with 4 and 8 cores, a server and a laptop, in that order. None is in the pool yet.
func newOffice(t *testing.T) (*pool, []peer.Member) {
	p := newPool(t)
	agents := slices.Clone(p.Agents())
	agents[0].Class, agents[0].Cores = peer.Office, 4
	agents[1].Class, agents[1].Cores = peer.Office, 8
	agents[3].Cores = 2
	p.enrol(agents...)
	p.SetAgents(nil)
	return p, agents
}

// expect checks a metric after the next round.
func (p *pool) expect(t *testing.T, when, name string, want float64) {
	t.Helper()
	time.Sleep(15 * time.Second)
	synctest.Wait()
	if got := p.value(t, name); got != want {
		t.Errorf("%s: %s is %v, want %v", when, name, got, want)
	}
}

func TestOfflinePCs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, agents := newOffice(t)
		var accounted atomic.Int64
		defer p.start(func(l accounts.Look, _ time.Time) { accounted.Store(int64(l.OfflineCores)) })()
		expect := func(when string, pcs, cores float64) {
			t.Helper()
			p.expect(t, when, "idlegrid_offline_pcs", pcs)
			p.expect(t, when, "idlegrid_offline_cores", cores)
			if got := accounted.Load(); got != int64(cores) {
				t.Errorf("%s: the accounts got %d cores, want %v", when, got, cores)
			}
		}
		expect("after a start at night", 2, 0)
		p.SetAgents(agents)
		expect("all are on", 0, 0)

		inUse := agents[0]
		inUse.Cores = 0
		p.SetAgents([]peer.Member{inUse})
		expect("only a PC in use is on", 1, 8)
		p.SetAgents(nil)
		expect("all are off", 2, 12)

		drained := agents[1]
		drained.Draining = true
		p.enrol(agents[0], drained)
		expect("one is drained", 1, 4)
		p.enrol(agents[1])
		expect("it is undrained, and the other revoked", 1, 8)

		time.Sleep(7*24*time.Hour - time.Hour)
		expect("after nearly a week", 1, 8)
		time.Sleep(time.Hour)
		expect("after a week", 0, 0)
	})
}
