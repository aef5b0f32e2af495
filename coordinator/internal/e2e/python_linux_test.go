package e2e_test

import (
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

	"idlegrid/coordinator/internal/benchsize"
	"idlegrid/jobs/testenv"
)

const pythonScripts = "../../client/python/tests/on_grid"

// pythonRun is a Python process with the installed wheel and the submitter's login.
type pythonRun struct {
	g              *grid
	cmd            *exec.Cmd
	stdout, stderr strings.Builder
	ended          chan struct{}
	err            error
}

// startPython runs a copy of a script in the grid's folder "project", in a process group of its own.
func (g *grid) startPython(script string, args ...string) *pythonRun {
	g.t.Helper()
	text, err := os.ReadFile(script)
	if err != nil {
		g.t.Fatal(err)
	}
	g.put(g.path("project", filepath.Base(script)), string(text))
	p := &pythonRun{g: g, ended: make(chan struct{})}
	p.cmd = exec.CommandContext(g.ctx, pythonWithWheel(g.t), append([]string{filepath.Base(script)}, args...)...)
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = g.path("project"), &p.stdout, &p.stderr
	p.cmd.Env = append(os.Environ(), "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"), "PYTHONPATH=", "MPLBACKEND=agg",
		"OMP_NUM_THREADS=1", "PATH="+filepath.Dir(g.program("gridctl"))+":"+os.Getenv("PATH"))
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.cmd.Start(); err != nil {
		g.t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	return p
}

func (g *grid) startWorkload(name string) *pythonRun {
	g.t.Helper()
	return g.startPython(filepath.Join(pythonScripts, "workloads.py"), name)
}

// until waits for a condition that must come true while the process runs.
func (p *pythonRun) until(what string, condition func() bool) {
	p.g.t.Helper()
	p.g.until(what, func() bool {
		select {
		case <-p.ended:
			p.g.t.Fatalf("%v ended (%v) before %s\n%s", p.cmd.Args, p.err, what, &p.stderr)
		default:
		}
		return condition()
	})
}

func (p *pythonRun) mustSucceed() {
	p.g.t.Helper()
	if <-p.ended; p.err != nil {
		p.g.t.Fatalf("%v: %v\n%s", p.cmd.Args, p.err, &p.stderr)
	}
}

// pythonJob is a job in the output of gridctl status.
type pythonJob struct {
	ID, Name, State  string
	Units, Accepted  int
	Created, Expires time.Time
}

func (j pythonJob) hasEnded() bool { return j.State == "sealed" || j.State == "cancelled" }

func (g *grid) allJobs() []pythonJob {
	g.t.Helper()
	return g.parseJobs(g.must("gridctl", "status", "-o", "json").stdout)
}

func (g *grid) parseJobs(status string) (list []pythonJob) {
	g.t.Helper()
	if err := json.Unmarshal([]byte(status), &list); err != nil {
		g.t.Fatalf("%v\n%s", err, status)
	}
	return list
}

func (g *grid) liveJobs() []pythonJob {
	g.t.Helper()
	return slices.DeleteFunc(g.allJobs(), pythonJob.hasEnded)
}

// pythonGrid starts two agents, whose leases expire soon after a kill.
func pythonGrid(t *testing.T) *grid {
	t.Helper()
	pythonWithWheel(t)
	return nativeGridOf(patientGrid(t, 3*patience), 2, "--lease-period", "2s", "--lease-ttl", "10s", "--metrics", "127.0.0.1:0")
}

// killAgentDuring runs a workload, which compares its results with a local run, and kills the second agent in the middle of a unit.
func (g *grid) killAgentDuring(workload string) {
	g.t.Helper()
	p, victim := g.startWorkload(workload), g.agents[1]
	p.until("the second agent runs a unit", func() bool {
		return metric(victim.scrape(), `idlegrid_agent_executors{state="running"}`) == "1"
	})
	victim.kill()
	p.mustSucceed()
	victim.start()
	g.awaitEligible(2)
	if live := g.liveJobs(); len(live) > 0 {
		g.t.Errorf("%s left jobs: %+v", workload, live)
	}
}

// TestPythonLibrariesOnTheGrid runs scikit-learn through joblib, and a graph of Dask.
func TestPythonLibrariesOnTheGrid(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := pythonGrid(t)
	g.killAgentDuring("search")
	g.killAgentDuring("graph")
}

// TestPythonOnTheGrid uses the wheel with two agents. Its parts share a grid, because installing the packages takes most of the time.
func TestPythonOnTheGrid(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := pythonGrid(t)
	g.killAgentDuring("map")

	// A Monte Carlo run from a project in the src layout repeats no draw.
	g.startWorkload("monte_carlo").mustSucceed()

	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		p := g.startWorkload("endless")
		p.until("a named and an unnamed job are live", func() bool { return len(g.liveJobs()) == 2 })
		if err := syscall.Kill(-p.cmd.Process.Pid, signal); err != nil {
			t.Fatal(err)
		}
		<-p.ended
		g.until("only the named job is live after "+signal.String(), func() bool {
			live := g.liveJobs()
			return len(live) == 1 && strings.HasPrefix(live[0].Name, "endless-")
		})
	}
	g.startWorkload("forget").mustSucceed()
	if live := g.liveJobs(); len(live) > 0 {
		t.Errorf("jobs after forget: %+v", live)
	}
}

// TestPythonPoolContinuesDuringSleep suspends a script and its gridctl until the grid has finished all calls.
func TestPythonPoolContinuesDuringSleep(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	const calls = 40
	pythonWithWheel(t)
	g := nativeGrid(t, 2)
	p := g.startWorkload("long_pool")
	p.until("one job has all calls", func() bool {
		live := g.liveJobs()
		return len(live) == 1 && live[0].Units == calls
	})
	resume := p.suspend()
	g.until("all calls have finished", func() bool { return g.liveJobs()[0].Accepted == calls })
	submitted := g.allJobs()
	resume()
	p.mustSucceed()
	for _, job := range submitted {
		if job.Expires.Sub(job.Created) < 7*24*time.Hour {
			t.Errorf("a job would not outlast a week's sleep: %+v", job)
		}
	}
	if all := g.allJobs(); len(all) != len(submitted) || len(g.liveJobs()) > 0 {
		t.Errorf("the script submitted or left jobs after it resumed: %+v\n%s", all, &p.stderr)
	}
	for n := range calls {
		if count := strings.Count(p.stdout.String(), fmt.Sprintf("call %d\n", n)); count != 1 {
			t.Errorf("the output of call %d appears %d times", n, count)
		}
	}
	t.Log(&p.stderr)
}

// suspend stops the script and its gridctl, which has a session of its own.
func (p *pythonRun) suspend() (resume func()) {
	t := p.g.t
	t.Helper()
	children := childrenOf(p.cmd.Process.Pid)
	if len(children) != 1 {
		t.Fatalf("want gridctl as the script's only child, got the processes %v", children)
	}
	send := func(signal syscall.Signal) {
		if err := errors.Join(syscall.Kill(children[0], signal), p.cmd.Process.Signal(signal)); err != nil {
			t.Error(err)
		}
	}
	send(syscall.SIGSTOP)
	resume = sync.OnceFunc(func() { send(syscall.SIGCONT) })
	t.Cleanup(resume)
	return resume
}

func TestPythonStandardOutput(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pythonWithWheel(t)
	p := nativeGrid(t, 2).startWorkload("report")
	p.mustSucceed()
	if got := p.stdout.String(); got != strings.Repeat("x", 17<<20)+"\nchild\nappended\nC \xff\ncrash\n" {
		t.Errorf("the output has %d bytes, and ends with %.200q\n%s", len(got), strings.TrimLeft(got, "x"), &p.stderr)
	}
}

// TestPythonWithoutAGrid has no login, and checks that a limit fails only the call which exceeds it.
func TestPythonWithoutAGrid(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := emptyGrid(t, patience)
	g.needSandbox()
	g.startWorkload("limits").mustSucceed()
}

// TestPythonEvolution runs an optimizer that makes one job for each generation. BENCH_SCALE multiplies their number.
func TestPythonEvolution(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	generations := benchsize.Scale(t, 300, benchsize.Room{Memory: 1, Files: 1})
	g := nativeGridOf(patientGrid(t, 8*patience), 2)
	p := g.startPython(filepath.Join(pythonScripts, "evolution.py"), strconv.Itoa(generations))
	p.mustSucceed()
	if strings.Contains(p.stderr.String(), "warning") {
		t.Errorf("the run has warnings:\n%s", &p.stderr)
	}
	all := g.allJobs()
	if len(all) <= generations {
		t.Errorf("%d generations made only %d jobs", generations, len(all))
	}
	slices.SortFunc(all, func(a, b pythonJob) int { return a.Created.Compare(b.Created) })
	// The first jobs have the ordinary lifetime, and are replaced if the agents are slow to install the packages.
	for _, job := range all[len(all)/10:] {
		if job.State != "sealed" || job.Expires.Sub(job.Created) != 24*time.Hour {
			t.Fatalf("want a sealed job with a lifetime of a day: %+v", job)
		}
	}
}

func TestPythonNotebook(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := nativeGrid(t, 2)
	if err := os.CopyFS(g.path("project"), os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		t.Fatal(err)
	}
	g.startWorkload("notebook").mustSucceed()
	g.startWorkload("notebook").mustSucceed()
	if all := g.allJobs(); len(all) != 1 {
		t.Errorf("two runs of the notebook's named map made these jobs: %+v", all)
	}
}
