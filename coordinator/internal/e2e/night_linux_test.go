package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

// shortTimer is a timer spacing with which a PC's alarm is due about half a minute after it went to sleep, at the latest.
const shortTimer = 5 * time.Second

// TestNightDelays submits the Python example while all PCs sleep, and reads its results when they all sleep again.
func TestNightDelays(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := submitAtNight(t)
	n.runInBothSubnets()
	n.awaitSleepAfterWork()
	n.awaitReady(0)

	var s struct {
		State    string
		Accepted int
		Offline  int `json:"results_offline"`
	}
	out := n.must("gridctl", "status", "delays", "-o", "json").stdout
	if err := json.Unmarshal([]byte(out), &s); err != nil || s.State != "done" || s.Accepted != 12 || s.Offline != 12 {
		t.Errorf("the status while all PCs sleep: %s, %v", out, err)
	}
	status := n.must("gridctl", "status", "delays")
	status.says(t, "on PCs that are asleep or off")
	if strings.Contains(status.stderr, "cannot wake") {
		t.Errorf("gridctl status claims to have tried waking: %s", status.stderr)
	}
	n.checkAllAsleep("after gridctl status")
	n.must("gridctl", "results", "delays", "-d", "results").says(t, "waking the PCs")
	n.checkDelays("results")
	n.checkNight()
}

// TestNightDelaysWithoutCoordinator kills the coordinator as soon as it has seeded the job. The far subnet still sleeps then.
func TestNightDelaysWithoutCoordinator(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	n := submitAtNight(t)
	n.until("the job is seeded", func() bool { return strings.Contains(n.coordinator.log(), "handed over") })
	s := n.status("delays") // This also gives gridctl the addresses of agents.
	n.coordinator.kill()
	n.logf("the coordinator is killed")
	if !n.coordinator.wasKilled() || s.Accepted > 0 {
		t.Fatalf("the coordinator ended with %s, and the job's status was %+v", n.coordinator.cmd.ProcessState, s)
	}
	n.runInBothSubnets()
	n.must("gridctl", "results", "delays", "--wait", "-d", "results")
	n.checkDelays("results")
	n.awaitSleepAfterWork()
	n.checkNight()
}

// delaysNight is an office in which the Python example runs at night.
type delaysNight struct {
	*nightOffice
	// These are in the coordinator's subnet. unwilling lacks the policy key wake.
	first, unwilling *sleepingPC
	// These are in the far subnet. Only the scout's timer is due during the test. The scout runs no native jobs, which saves an
	// installation of Python.
	scout, neighbour *sleepingPC
	releaseUnits     func()
}

// submitAtNight puts an office to sleep, submits the example, and waits until the coordinator has woken the first PC.
func submitAtNight(t *testing.T) *delaysNight {
	t.Helper()
	testenv.Root(t)
	needMicromamba(t)
	if err := cacheDelaysPackages(); err != nil {
		t.Fatal(err)
	}
	n := &delaysNight{nightOffice: newNightOffice(t)}
	if err := os.CopyFS(n.path("delays"), os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		t.Fatal(err)
	}
	n.first = n.addPC("first", homeSubnet, wakePolicy+nativePolicy, noTimer)
	n.unwilling = n.addPC("unwilling", homeSubnet, "keep_awake: true\n"+nativePolicy, shortTimer)
	n.neighbour = n.addPC("neighbour", farSubnet, wakePolicy+nativePolicy, noTimer)
	n.scout = n.addPC("scout", farSubnet, wakePolicy, shortTimer)
	n.scout.timerHeld.Store(true)
	n.awaitReady(len(n.pcs))
	// An agent's start counts as a sign of its owner. A PC that sleeps within the policy's idle time of one is not woken for minutes.
	time.Sleep(11 * time.Second)
	for _, p := range slices.Backward(n.pcs) {
		p.sleep()
	}
	n.awaitReady(0)
	n.releaseUnits = n.holdUnits()

	n.checkAllAsleep("at submission")
	n.must("gridctl", "submit", n.path("delays", "job.yaml"))
	n.logf("the job is submitted")
	if cause := n.first.awaitWakeup(); cause.packetFrom != n.server.addr {
		t.Fatalf("the first PC was woken by %s, expected the coordinator's packet", cause)
	}
	return n
}

// cacheDelaysPackages downloads the example's packages into the shared cache, because a lan has no route to the internet.
var cacheDelaysPackages = sync.OnceValue(func() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	dir := filepath.Join(os.Getenv(binVariable), "night") // TestMain removes it.
	cache := filepath.Join(dir, "cache")
	if err := errors.Join(os.CopyFS(dir, os.DirFS(filepath.Join(examples, "delays"))), sharePackageCache(cache)); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program("gridctl"), "run", "job.yaml", "--unit", "0")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GRID_CONFIG="+filepath.Join(dir, "login"), "XDG_CACHE_HOME="+cache)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	return nil
})

// awaitReady waits until the coordinator lists a number of agents, all of them ready.
func (o *nightOffice) awaitReady(count int) {
	o.t.Helper()
	o.until(fmt.Sprintf("the pool has %d agents", count), func() bool {
		var nodes []struct{ Class, State string }
		if err := json.Unmarshal([]byte(o.must("gridctl", "nodes", "-o", "json").stdout), &nodes); err != nil {
			o.t.Fatal(err)
		}
		agents, ready := 0, 0
		for _, node := range nodes {
			if node.Class == office {
				agents++
				if node.State == "ready" {
					ready++
				}
			}
		}
		return agents == count && ready == count
	})
}

// holdUnits stops every unit as soon as it starts, until release is called. The example's units take a second, which is not
// worth waking a PC for. Held units look as long to the stewards as the test needs.
func (n *delaysNight) holdUnits() (release func()) {
	signal := func(s syscall.Signal) {
		for _, p := range n.pcs {
			p.agent.signal(p.unitProcesses("fit.py"), s)
		}
	}
	ctx, cancel := context.WithCancel(n.ctx)
	var holding sync.WaitGroup
	holding.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(look) {
			signal(syscall.SIGSTOP)
		}
	})
	stop := func() {
		cancel()
		holding.Wait()
	}
	n.t.Cleanup(stop)
	return func() {
		stop()
		signal(syscall.SIGCONT)
	}
}

// runInBothSubnets lets the scout's timer fire, and lets the units finish once a PC in each subnet runs one.
func (n *delaysNight) runInBothSubnets() {
	n.t.Helper()
	n.scout.timerHeld.Store(false)
	if cause := n.scout.awaitWakeup(); cause.packetFrom.IsValid() {
		n.t.Fatalf("the first PC of the far subnet was woken by %s, expected its timer", cause)
	}
	if cause := n.neighbour.awaitWakeup(); cause.packetFrom != n.scout.addr {
		n.t.Fatalf("the second PC of the far subnet was woken by %s, expected a packet from %s", cause, n.scout.addr)
	}
	n.scout.timerHeld.Store(true) // With its short timer it would be awake most of the time.
	for _, p := range []*sleepingPC{n.first, n.neighbour} {
		n.until(p.agent.name+" runs a unit and holds a sleep lock", func() bool { return len(p.unitProcesses("fit.py")) > 0 && p.logind.hasSleepLock("block") })
	}
	n.logf("units run in both subnets")
	n.releaseUnits()
}

// awaitSleepAfterWork waits until every PC that was woken has put itself back to sleep. On a slow test machine, the scout's timer
// may have been held for too long for that, and the scout sleeps as by its power plan.
func (n *delaysNight) awaitSleepAfterWork() {
	n.t.Helper()
	for _, p := range []*sleepingPC{n.first, n.neighbour, n.scout} {
		if s := p.state(); s.wakeups[0].late > maxTimerDelay {
			if !s.asleep {
				p.sleep()
			}
			continue
		}
		n.until(p.agent.name+" has put itself back to sleep", func() bool {
			s := p.state()
			return s.asleep && s.selfSleeps > 0
		})
	}
	n.until("all PCs sleep", func() bool { return !slices.ContainsFunc(n.pcs, func(p *sleepingPC) bool { return !p.state().asleep }) })
}

func (o *nightOffice) checkAllAsleep(when string) {
	o.t.Helper()
	for _, p := range o.pcs {
		if !p.state().asleep || !isStopped(p.agent.cmd.Process.Pid) {
			o.t.Fatalf("%s is not stopped %s", p.agent.name, when)
		}
	}
}

// checkNight checks what must hold for the whole night.
func (n *delaysNight) checkNight() {
	n.t.Helper()
	if s := n.unwilling.state(); !s.asleep || len(s.wakeups) > 0 || !s.alarm.IsZero() {
		n.t.Errorf("the PC without the policy key wake: asleep %t, woken by %v, alarm %s", s.asleep, s.wakeups, s.alarm)
	}
	n.checkAgentsSurvived()
}

// checkAgentsSurvived checks that no agent has ended, restarted itself, or had trouble with its PC's power management.
func (o *nightOffice) checkAgentsSurvived() {
	o.t.Helper()
	for _, p := range o.pcs {
		if p.agent.hasEnded() {
			o.t.Errorf("%s has ended: %s", p.agent.name, p.agent.cmd.ProcessState)
		}
		for _, warning := range []string{"restarting the agent", "does not work fully", "cannot keep this PC awake"} {
			if strings.Contains(p.agent.log(), warning) {
				o.t.Errorf("%s has logged %q", p.agent.name, warning)
			}
		}
	}
}

// TestNightUnitSurvivesSleep puts a PC to sleep in the middle of a native unit. After its timer, the same process continues.
func TestNightUnitSurvivesSleep(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	o := newNightOffice(t)
	p := o.addPC("pc", homeSubnet, wakePolicy+nativePolicy, shortTimer)
	p.timerHeld.Store(true)
	o.awaitReady(1)
	o.submit(o.nativeJob("long", "sh -c 'sleep 3600; echo done'", 1, "memory: 64MiB"))
	var unit int
	o.until("the unit runs", func() bool {
		for _, pid := range p.unitProcesses("sleep\x003600") {
			unit = pid
		}
		return unit != 0
	})
	time.Sleep(11 * time.Second) // An agent keeps only units that have run for ten seconds.
	p.sleep()
	o.until("the unit is frozen", func() bool { return p.isFrozen(unit) })
	p.timerHeld.Store(false)
	p.awaitWakeup()
	o.until("the unit continues", func() bool { return !p.isFrozen(unit) })
	p.agent.signal([]int{unit}, syscall.SIGTERM) // A unit that was started again would sleep for an hour.
	if out := o.must("gridctl", "results", "long", "--wait", "--concat").stdout; out != "done\n" {
		t.Errorf("the unit printed %q", out)
	}
	o.checkAgentsSurvived()
}

// isFrozen reports whether the agent has frozen the cgroup of a unit's process. The process must still exist.
func (p *sleepingPC) isFrozen(pid int) bool {
	p.office.t.Helper()
	groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	_, below, found := strings.Cut(string(groups), filepath.Base(p.cgroup))
	if err != nil || !found {
		p.office.t.Fatalf("the unit's process is gone: %q, %v", groups, err)
	}
	below, _, _ = strings.Cut(below, "\n")
	events, err := os.ReadFile(filepath.Join(p.cgroup, below, "cgroup.events"))
	if err != nil {
		p.office.t.Fatal(err)
	}
	return strings.Contains(string(events), "frozen 1")
}
