package e2e_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

const brokenHost = "pc-broken"

// TestDelaysInAnOffice runs the Python example on five agents: one is broken, one is ten times slower, and one is stopped by its
// owner in the middle of a unit and never resumed.
func TestDelaysInAnOffice(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needMicromamba(t)
	if _, err := directDelays(); err != nil { // It may take minutes, which must not count against the grid's time.
		t.Fatalf("the direct run: %v", err)
	}
	g := emptyGrid(t, 2*patience) // Five installations at once take minutes on a busy machine.
	g.openPage()
	g.needSandbox()
	for range 5 {
		g.joinAgent(always, "--cores", "1", "--native", "--lease-period", "2s", "--lease-ttl", "30s")
	}
	broken, slow, stopped, healthy := g.agents[0], g.agents[1], g.agents[2], g.agents[3:]
	damageLibrary := broken.isolateMathLibrary()
	for _, a := range g.agents {
		a.start()
	}
	g.awaitEligible(len(g.agents))
	slow.throttle()

	if err := os.CopyFS(g.path("delays"), os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		t.Fatal(err)
	}
	id := g.submit(g.path("delays", "job.yaml"))
	g.until("why says that packages are being installed", func() bool {
		return strings.Contains(g.must("gridctl", "why", "delays").stdout, "installing packages")
	})

	// The job is short, so the first agent to finish its installation could run all of it. Stopping the units until every agent
	// has played its part makes the test independent of that race.
	g.until("the broken agent is excluded, the slow one has a lease, and a unit is ready to be stopped", func() bool {
		if len(broken.units()) > 0 { // Any earlier, the installation would fail instead of the units.
			damageLibrary()
		}
		for _, a := range healthy {
			a.signalUnits(syscall.SIGSTOP)
		}
		return stopped.signalUnits(syscall.SIGSTOP) > 0 && g.excludesAndLeases(id, broken, slow)
	})
	for _, a := range healthy {
		a.signalUnits(syscall.SIGCONT)
	}
	g.until("a unit is accepted", func() bool { return g.status("delays").Accepted > 0 })
	// A pause would keep the lease for ten minutes, and on a busy machine the steward stops every copy because it is hindered too.
	// TestFrozenUnitFinishesElsewhere covers a pause, with a copy that needs no core.
	g.must("gridagent", "stop-jobs", "--state", stopped.state)

	g.must("gridctl", "results", "delays", "--wait", "--seal", "-d", "results")
	if s := g.status("delays"); s.State != "sealed" || s.Failed != 0 {
		t.Errorf("the job's status: %+v", s)
	}
	g.checkDelays("results")

	g.until("the operator is told of a faulty machine", func() bool { return len(g.faultyHosts()) > 0 })
	if hosts := g.faultyHosts(); !slices.Equal(hosts, []string{brokenHost}) {
		t.Errorf("nodes --all reports %q as faulty", hosts)
	}
	for who, sees := range map[string]bool{operator: true, alice: false} {
		if _, page := g.browse(who)("/"); strings.Contains(page, brokenHost) != sees {
			t.Errorf("%s should see the broken PC on the overview: %t\n%s", who, sees, page)
		}
	}
}

// isolateMathLibrary makes an agent start on the host brokenHost, with a private copy of the system's math library. User namespaces
// allow this without privileges. The returned function empties the copy, as a failed system update might. The agent is linked
// statically and keeps working, but Python can no longer start.
func (d *daemon) isolateMathLibrary() (damage func()) {
	t := d.g.t
	t.Helper()
	const script = `
		for library in /usr/lib/*/libm.so.6 /usr/lib*/libm.so.6; do
			[ -f "$library" ] || continue
			copy=$(mktemp -p "$1")
			cp "$library" "$copy"
			mount --bind "$copy" "$library"
		done
		hostname "$2"
		shift 2
		exec unshare "$@"`
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		testenv.Missing(t, "%v", err)
	}
	dir := t.TempDir()
	d.on = func(cmd *exec.Cmd) error {
		cmd.Path, cmd.Args = unshare, append([]string{
			"unshare", "--map-root-user", "--mount", "--uts", "sh", "-ec", script, "sh", dir, brokenHost,
			"--map-user", strconv.Itoa(os.Getuid()), "--map-group", strconv.Itoa(os.Getgid()),
		}, cmd.Args...)
		return nil
	}
	return func() {
		copies, err := os.ReadDir(dir)
		for _, file := range copies {
			err = errors.Join(err, os.Truncate(filepath.Join(dir, file.Name()), 0))
		}
		if err != nil || len(copies) == 0 {
			t.Fatalf("damage %d copies of the math library: %v", len(copies), err)
		}
	}
}

// throttle lets the installers and units of an agent run for a tenth of the time, until the test ends.
func (d *daemon) throttle() {
	const slice = 20 * time.Millisecond
	ctx, cancel := context.WithCancel(d.g.ctx)
	var throttling sync.WaitGroup
	throttling.Go(func() {
		for ctx.Err() == nil {
			processes := descendantsOf(d.cmd.Process.Pid)
			d.signal(processes, syscall.SIGSTOP)
			time.Sleep(9 * slice)
			d.signal(processes, syscall.SIGCONT)
			time.Sleep(slice)
		}
	})
	d.g.t.Cleanup(func() {
		cancel()
		throttling.Wait()
	})
}

// units returns the processes in which an agent runs units of the Python example.
func (d *daemon) units() []int {
	return slices.DeleteFunc(descendantsOf(d.cmd.Process.Pid), func(pid int) bool {
		command, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return err != nil || !strings.Contains(string(command), "fit.py") // An error means that the process has ended.
	})
}

// signalUnits signals an agent's units, and returns their number.
func (d *daemon) signalUnits(signal syscall.Signal) int {
	units := d.units()
	d.signal(units, signal)
	return len(units)
}

func (d *daemon) signal(processes []int, signal syscall.Signal) {
	for _, pid := range processes {
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			d.g.t.Errorf("signal a process of %s: %v", d.name, err)
		}
	}
}

func descendantsOf(pid int) (all []int) {
	for _, child := range childrenOf(pid) {
		all = append(append(all, child), descendantsOf(child)...)
	}
	return all
}

// excludesAndLeases reports whether a steward of a job withholds units from one agent and has leased some to another.
func (g *grid) excludesAndLeases(job jobs.JobID, excluded, lessee *daemon) bool {
	g.t.Helper()
	for _, steward := range peer.Stewards(jobs.ShardID{Job: job}, g.members(g.coordinator)) {
		var summary *gridv1.SummaryReply
		var err error
		g.as(operator, func() { // A submitter does not learn which agents are unhealthy.
			err = g.call(steward.Address, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
				summary, err = gridv1.NewStewardClient(conn).Summary(ctx, &gridv1.SummaryRequest{Shard: records.ShardToProto(jobs.ShardID{Job: job})})
				return err
			})
		})
		if err != nil {
			g.t.Logf("a steward does not answer now: %v", err)
		}
		if slices.ContainsFunc(summary.GetLessees(), lessee.hasID) &&
			slices.ContainsFunc(summary.GetUnhealthy(), func(a *gridv1.UnhealthyAgent) bool { return excluded.hasID(a.GetAgent()) }) {
			return true
		}
	}
	return false
}

func (d *daemon) hasID(id []byte) bool { return hex.EncodeToString(id) == d.addresses().ID }

// faultyHosts returns the machines on which, according to gridctl nodes --all, units of the Python example failed.
func (g *grid) faultyHosts() (hosts []string) {
	g.t.Helper()
	var machines []struct {
		Host   string
		Faults []struct {
			JobName string `json:"job_name"`
			Units   int
			Example string
		}
	}
	g.as(operator, func() {
		if err := json.Unmarshal([]byte(g.must("gridctl", "nodes", "--all", "-o", "json").stdout), &machines); err != nil {
			g.t.Fatal(err)
		}
	})
	for _, m := range machines {
		for _, f := range m.Faults {
			if f.JobName != "delays" || f.Units == 0 || f.Example == "" {
				g.t.Errorf("the fault of %s: %+v", m.Host, f)
			}
			g.t.Logf("%+v", m)
			hosts = append(hosts, m.Host)
		}
	}
	return hosts
}
