package e2e_test

import (
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs/testenv"
)

// TestNewAddressKeepsAUnit moves a laptop to another subnet, out of the office and back. Its only peer agent is a released one.
func TestNewAddressKeepsAUnit(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	const outsideSubnet = 3
	group, l := delegateCgroup(t), newLAN(t)
	g, server := l.newGrid(patience)
	g.programs = releasedPrograms(t)
	released := g.joinAgent(always, "--cores", "1", "--listen", server.addr.String()+":4781") // It runs no native units.
	released.on = server.command
	released.start()
	g.programs = ""
	h := l.addHost(homeSubnet)
	laptop := g.addPCWith("laptop", "native: true\n", func(cmd *exec.Cmd) error {
		cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(group.Fd())}
		return h.command(cmd)
	}, "--listen", ":4781")
	g.awaitEligible(2)
	job := g.startSteadyJob(1, 150*time.Second)
	first := job.runs()
	moveTo := func(subnet byte) {
		l.move(h, subnet)
		began, address := time.Now(), h.addr.String()+":4781"
		g.until("the laptop has its new address", func() bool { return laptop.agent.addresses().Grid == address })
		if subnet != outsideSubnet {
			g.until("the released agent knows the new address", func() bool {
				return slices.ContainsFunc(g.members(released), func(m peer.Member) bool { return m.Address == address && m.Reachable })
			})
		}
		t.Logf("at %s after %.0f s", address, time.Since(began).Seconds())
		time.Sleep(15 * time.Second) // longer than the laptop's leases
		job.checkAlive("at "+address, first)
	}
	moveTo(farSubnet)
	moveTo(outsideSubnet)
	laptop.plug(false)
	g.until("the unit is frozen", func() bool { return hasFrozenUnit(group) })
	moveTo(homeSubnet)
	laptop.plug(true)
	g.until("the unit has resumed", func() bool { return !hasFrozenUnit(group) })
	time.Sleep(5 * time.Second)
	job.checkAlive("after it has resumed", first)
	job.checkResults()
	laptop.stopHelper()
	laptop.agent.stop()
}
