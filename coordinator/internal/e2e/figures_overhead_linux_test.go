package e2e_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// samplePeriod is how often executors are sampled. One that ends during a job has the units' work since its last sample counted
// as its own.
const samplePeriod = 250 * time.Millisecond

// consumption is CPU time in seconds, user and system, and the bytes that passed through read and write calls of any kind: on
// files, pipes and sockets. Mapped files are not counted.
type consumption struct{ cpu, read, written float64 }

func (c consumption) plus(d consumption) consumption {
	return consumption{c.cpu + d.cpu, c.read + d.read, c.written + d.written}
}

func (c consumption) minus(d consumption) consumption {
	return consumption{c.cpu - d.cpu, c.read - d.read, c.written - d.written}
}

// overhead is the consumption of one job by kind of process. On Linux, a native job's executor is also its sandbox.
type overhead struct {
	gridctl, coordinator, agents, executors, units consumption
	seconds                                        float64
}

// total leaves out the units' commands.
func (o overhead) total() consumption {
	return o.gridctl.plus(o.coordinator).plus(o.agents).plus(o.executors)
}

// jobOverhead runs a job several times, each on a new grid of two one-core agents. prepare writes job.yaml and its inputs into the
// folder of a grid that does not run.
func (f *figures) jobOverhead(b *testing.B, what string, prepare func(*grid)) {
	inputs := &grid{t: b, dir: b.TempDir()}
	prepare(inputs)
	var runs []overhead
	var outcomes []row
	for round := range benchRounds(b, rounds) {
		ok := b.Run(fmt.Sprint("round", round), func(b *testing.B) {
			g := nativeGridOf(patientGrid(b, 4*time.Hour), 2)
			g.must("gridctl", "submit", g.nativeJob("warm", "true", 2), "--wait")
			runs = append(runs, g.measureOverhead(inputs.path("job.yaml")))
			if got := g.units("results"); outcomes == nil {
				outcomes = got
			} else if !slices.Equal(got, outcomes) {
				b.Fatal("the outcomes differ from those of the first run")
			}
		})
		if !ok || len(runs) <= round {
			return
		}
	}
	f.addOverhead(what, runs)
}

// addOverhead adds the medians of each kind of process.
func (f *figures) addOverhead(what string, runs []overhead) {
	f.add(what+": submit to results", "%.1f s", medianOf(runs, func(o overhead) float64 { return o.seconds }))
	for _, kind := range []struct {
		name string
		of   func(overhead) consumption
	}{
		{"gridctl", func(o overhead) consumption { return o.gridctl }},
		{"coordinator", func(o overhead) consumption { return o.coordinator }},
		{"both agents", func(o overhead) consumption { return o.agents }},
		{"executors and sandboxes", func(o overhead) consumption { return o.executors }},
		{"total", overhead.total},
		{"units, not in the total", func(o overhead) consumption { return o.units }},
	} {
		figure := fmt.Sprintf("%.2f CPU-s", medianOf(runs, func(o overhead) float64 { return kind.of(o).cpu }))
		if os.Geteuid() == 0 { // Only root may read the byte counts of a sandbox or of an ended process.
			figure += fmt.Sprintf(", read %.0f MB, written %.0f MB",
				medianOf(runs, func(o overhead) float64 { return kind.of(o).read / 1e6 }),
				medianOf(runs, func(o overhead) float64 { return kind.of(o).written / 1e6 }))
		}
		f.add("The same: "+kind.name, "%s", figure)
	}
}

// measureOverhead submits a job and fetches its results into the folder "results". It also counts the work that the daemons do
// after gridctl has ended, such as completing replicas.
func (g *grid) measureOverhead(file string) overhead {
	g.t.Helper()
	gridctl := exec.CommandContext(g.ctx, g.program("gridctl"), "submit", file, "--wait", "-d", "results")
	gridctl.Dir = g.dir
	gridctl.Env = append(os.Environ(), "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"))
	var out bytes.Buffer
	gridctl.Stdout, gridctl.Stderr = &out, &out
	syscall.Sync()

	executors := map[int]executorSample{}
	before, began := g.sampleDaemons(executors), time.Now()
	if err := gridctl.Start(); err != nil {
		g.t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- awaitExit(gridctl.Process.Pid) }()
	var o overhead
	for o.seconds == 0 {
		select {
		case <-time.After(samplePeriod):
			g.sampleDaemons(executors)
		case err := <-exited:
			if err != nil {
				g.t.Fatal(err)
			}
			o.seconds = time.Since(began).Seconds()
		}
	}
	o.gridctl = g.processIO(fmt.Sprint("/proc/", gridctl.Process.Pid))
	if err := gridctl.Wait(); err != nil {
		g.t.Fatalf("%v: %v\n%s", gridctl.Args, err, &out)
	}
	o.gridctl.cpu = (gridctl.ProcessState.UserTime() + gridctl.ProcessState.SystemTime()).Seconds()

	const idleCPU = 0.035 // seconds in a sample period
	after := g.sampleDaemons(executors)
	for isBusy := true; isBusy && g.ctx.Err() == nil; {
		time.Sleep(samplePeriod)
		previous := after
		after = g.sampleDaemons(executors)
		isBusy = after.total().cpu-previous.total().cpu > idleCPU
	}
	o.coordinator, o.agents = after.coordinator.minus(before.coordinator), after.agents.minus(before.agents)
	o.executors, o.units = after.executors.minus(before.executors), after.units.minus(before.units)
	return o
}

// awaitExit waits until a child has ended, but does not reap it, so its folder in /proc remains.
func awaitExit(pid int) error {
	for {
		if err := unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// executorSample is an executor's consumption, and that of the units' processes that it has reaped.
type executorSample struct{ own, units consumption }

// sampleDaemons returns the consumption of the daemons and their descendants since they started. It updates executors, which holds
// the last sample of each executor by process ID, including those that have ended.
func (g *grid) sampleDaemons(executors map[int]executorSample) (o overhead) {
	g.t.Helper()
	o.coordinator, _ = g.processTotals(g.coordinator.cmd.Process.Pid)
	var all consumption // of the agents and their descendants
	for _, a := range g.agents {
		agent, reapedCPU := g.processTotals(a.cmd.Process.Pid)
		o.agents.cpu += agent.cpu
		all = all.plus(agent).plus(consumption{cpu: reapedCPU})
		for _, pid := range childrenOf(a.cmd.Process.Pid) {
			s := g.sampleExecutor(pid)
			all = all.plus(s.own).plus(s.units)
			if last := executors[pid]; s.own.cpu >= last.own.cpu && s.own.read >= last.own.read { // Otherwise it is ending.
				executors[pid] = s
			}
		}
	}
	for _, s := range executors {
		o.executors, o.units = o.executors.plus(s.own), o.units.plus(s.units)
	}
	// The rest was missed by the samples. Its CPU time is known not to be the agents'; its bytes are mostly theirs.
	rest := all.minus(o.agents).minus(o.executors).minus(o.units)
	o.executors.cpu += rest.cpu
	o.agents.read, o.agents.written = rest.read, rest.written
	return o
}

// sampleExecutor separates an executor's bytes from its units' by its threads, whose counts do not include children.
func (g *grid) sampleExecutor(pid int) (s executorSample) {
	g.t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	if err != nil {
		g.t.Fatal(err)
	}
	for _, thread := range threads {
		s.own = s.own.plus(g.processIO(thread))
	}
	total, reapedCPU := g.processTotals(pid)
	s.own.cpu = total.cpu
	s.units = total.minus(s.own).plus(consumption{cpu: reapedCPU})
	return s
}

// processTotals returns a process's consumption, and the CPU time of the children that it has reaped. The kernel includes those
// children's bytes in the process's. Both results are zero if the process is gone.
func (g *grid) processTotals(pid int) (c consumption, reapedCPU float64) {
	g.t.Helper()
	dir := "/proc/" + strconv.Itoa(pid)
	stat := g.readProc(dir + "/stat")
	if stat == "" {
		return c, 0
	}
	fields := strings.Fields(stat[strings.LastIndex(stat, ") ")+2:])
	c = g.processIO(dir)
	c.cpu = float64(g.number(fields[11])+g.number(fields[12])) / 100   // utime, stime
	return c, float64(g.number(fields[13])+g.number(fields[14])) / 100 // cutime, cstime
}

// processIO returns the bytes of a process or thread, given its folder in /proc.
func (g *grid) processIO(dir string) (c consumption) {
	g.t.Helper()
	if text := g.readProc(dir + "/io"); text != "" {
		if _, err := fmt.Sscanf(text, "rchar: %f\nwchar: %f", &c.read, &c.written); err != nil {
			g.t.Fatalf("%s/io: %v", dir, err)
		}
	}
	return c
}

// readProc returns a file of /proc, or "" if its process is gone or this user may not read it.
func (g *grid) readProc(path string) string {
	g.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ESRCH) && !errors.Is(err, fs.ErrPermission) {
		g.t.Fatal(err)
	}
	return string(text)
}
