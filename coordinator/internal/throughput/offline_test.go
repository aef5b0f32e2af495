package throughput_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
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
			Id: a.ID[:], Class: gridv1.Class(a.Class), Entry: &gridv1.MachineEntry{Drained: new(a.Draining), Details: &gridv1.MachineDetails{NativePlatform: "linux-64"}},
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
		expect("after a start at night", 3, 0)
		p.SetAgents(agents)
		expect("all are on", 0, 0)

		inUse := agents[0]
		inUse.Cores = 0
		p.SetAgents([]peer.Member{inUse})
		expect("only a PC in use is on", 2, 8)
		p.SetAgents(nil)
		expect("all are off", 3, 12)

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

func TestUnitsAwaitingPCs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const awaiting = "idlegrid_live_job_units_awaiting_pcs"
		p, agents := newOffice(t)
		pc, server := agents[0], agents[2]
		p.SetAgents([]peer.Member{server})
		p.Admit("job", nil)
		defer p.start(nil)()
		p.expect(t, "the server offers cores", awaiting, 0)
		server.Cores = 0
		p.SetAgents([]peer.Member{server})
		p.expect(t, "the server only stores", awaiting, 3)
		p.SetAgents([]peer.Member{server, pc})
		p.expect(t, "one of two PCs is idle", awaiting, 0)
		p.SetAgents([]peer.Member{server})
		p.enrol(server)
		p.expect(t, "the PCs have left", awaiting, 0)
	})
}

func TestUnitsAwaitOnlyPCsWithEnoughCores(t *testing.T) {
	for cores, want := range map[uint32]float64{2: 3, 64: 0} {
		synctest.Test(t, func(t *testing.T) {
			p, agents := newOffice(t)
			server, laptop := agents[2], agents[3]
			server.Cores = 1
			p.Answer = func(jobs.AgentID, string, any) (proto.Message, error) {
				return &gridv1.SummaryReply{Open: 3, AwaitsOtherAgents: true}, nil
			}
			p.enrol(server, laptop)
			p.SetAgents([]peer.Member{server, laptop})
			p.Admit("job", func(m *manifest.Manifest) {
				m.Runtime, m.Platforms, m.Cores = manifest.RuntimeNative, []string{"linux-64"}, cores
			})
			defer p.start(nil)()
			p.expect(t, "the laptop is on", "idlegrid_live_job_units_awaiting_pcs", 0)
			p.SetAgents([]peer.Member{server})
			p.expect(t, "the laptop is off", "idlegrid_live_job_units_awaiting_pcs", want)
		})
	}
}

func TestSleepingStewardsAreNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silent = "idlegrid_silent_shards"
		p, agents := newOffice(t)
		refuse := func(yes bool) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.off[agents[0].ID] = yes
		}
		p.SetAgents(agents[:1])
		p.Admit("job", nil)
		defer p.start(nil)()
		p.expect(t, "the steward answers", "idlegrid_live_job_lent_units", 2)
		p.SetAgents(nil)
		p.expect(t, "it sleeps", silent, 0)
		p.expect(t, "it sleeps", "idlegrid_gather_failures_total", 0)
		p.expect(t, "it sleeps", "idlegrid_live_job_lent_units", 0)
		refuse(true)
		p.SetAgents(agents[:1])
		p.expect(t, "it is on and does not answer", silent, 1)
		refuse(false)
		p.expect(t, "it answers again", silent, 0)
	})
}

// A finished shard is polled only every ten minutes. An alert needs it to stay silent in between.
func TestFinishedShardStaysSilentBetweenPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		var answered atomic.Bool
		p.Answer = func(jobs.AgentID, string, any) (proto.Message, error) {
			if answered.Swap(true) {
				return nil, jobs.Errorf(jobs.Unavailable, "connection refused")
			}
			return &gridv1.SummaryReply{Accepted: 1}, nil
		}
		p.Admit("job", nil)
		defer p.start(nil)()
		time.Sleep(11 * time.Minute)
		for range 3 {
			p.expect(t, "after a failed poll", "idlegrid_silent_shards", 1)
		}
		p.SetAgents(nil)
		p.expect(t, "all stewards sleep", "idlegrid_silent_shards", 0)
	})
}
