package e2e_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// lanPool is a grid with default timeouts, in which the coordinator, the submitter and each agent have a host of their own. The
// agents are always-on, so that the test machine's load does not stop them.
type lanPool struct {
	*grid
	lan   *lan
	hosts map[string]*lanHost // by the daemon's name
}

// newLANPool starts a pool without agents.
func newLANPool(t *testing.T, timeout time.Duration) *lanPool {
	t.Helper()
	l := newLAN(t)
	g, server := l.newGrid(timeout)
	g.submitFrom(l.addHost(homeSubnet))
	return &lanPool{grid: g, lan: l, hosts: map[string]*lanHost{g.coordinator.name: server}}
}

// joinHost enrols an agent on a new host, but does not start it. programs is the folder of a release, or empty for this tree.
func (p *lanPool) joinHost(programs string, cores int) *daemon {
	p.t.Helper()
	p.programs = programs
	defer func() { p.programs = "" }()
	h := p.lan.addHost(homeSubnet)
	p.lan.addStaticNeighbours(h)
	a := p.joinAgent(always, "--cores", strconv.Itoa(cores), "--native", "--listen", h.addr.String()+":4781")
	a.on, a.executable, p.hosts[a.name] = h.command, p.program("gridagent"), h
	return a
}

// addStaticNeighbours gives a host the hardware addresses of all possible hosts in homeSubnet. All namespaces share the kernel's limit
// on learned ARP entries, which is by default too low for a pool of 50.
func (l *lan) addStaticNeighbours(h *lanHost) {
	l.t.Helper()
	var commands []string
	for number := byte(firstHostNumber); number < 255; number++ {
		commands = append(commands, fmt.Sprintf("neigh add 198.18.%d.%d lladdr %s dev %s", homeSubnet, number, macOf(homeSubnet, number), lanAdapter))
	}
	l.must(ipBatch(h.netns, strings.Join(commands, "\n")))
}

// startAgents starts one-core agents, which use the folders of programs in turn.
func (p *lanPool) startAgents(count int, versions ...string) {
	p.t.Helper()
	for i := range count {
		p.joinHost(versions[i%len(versions)], 1).start()
	}
	p.awaitEligible(len(p.agents))
}

// subtest runs a part of a test on the pool. A failure ends the whole test, because it may leave PCs switched off.
func (p *lanPool) subtest(name string, part func()) {
	parent := p.lan.t.(*testing.T)
	defer func() { p.t, p.lan.t = parent, parent }()
	passed := parent.Run(name, func(t *testing.T) {
		p.t, p.lan.t = t, t
		part()
	})
	if !passed {
		parent.FailNow()
	}
}

// stewardsOf returns the stewards of a job's first shard, in their order.
func (p *lanPool) stewardsOf(job jobs.JobID) (stewards []*daemon) {
	p.t.Helper()
	for _, m := range peer.Stewards(jobs.ShardID{Job: job}, p.members(p.coordinator)) {
		stewards = append(stewards, p.agent(m.ID))
	}
	if len(stewards) != peer.Copies {
		p.t.Fatalf("the coordinator's members give %d stewards", len(stewards))
	}
	return stewards
}

// cutPower kills daemons. It disconnects them first, so that their peers get no answer instead of a refusal.
func (p *lanPool) cutPower(daemons ...*daemon) {
	p.t.Helper()
	for _, d := range daemons {
		p.lan.setCut(p.hosts[d.name], true)
	}
	for _, d := range daemons {
		d.kill()
	}
}

// restorePower restarts daemons, and waits until every peer sees all agents.
func (p *lanPool) restorePower(daemons ...*daemon) {
	p.t.Helper()
	for _, d := range daemons {
		p.lan.setCut(p.hosts[d.name], false)
		d.start()
	}
	p.awaitEligible(len(p.agents))
}
