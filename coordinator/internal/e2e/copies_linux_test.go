package e2e_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs/testenv"
)

// onFirstPC is a shell condition. Units cannot tell PCs apart, except that the first one of a copyGrid has only one processor.
const onFirstPC = `[ "$(OMP_NUM_THREADS= nproc)" = 1 ]`

// copyGrid has three agents with the default lease times. Only the first one works until the others are resumed.
type copyGrid struct {
	*grid
	cpu string // the first agent's processor
}

func newCopyGrid(t *testing.T, cores int, config string) copyGrid {
	t.Helper()
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil || allowed.Count() < 2 {
		t.Skipf("the test needs two processors: %v", err)
	}
	cpu := 0
	for !allowed.IsSet(cpu) {
		cpu++
	}
	g := copyGrid{emptyGrid(t, 4*time.Minute), strconv.Itoa(cpu)}
	g.put(filepath.Join(g.coordinator.state, admission.ConfigFile), config)
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	g.needSandbox()
	for i := range 3 {
		a := g.joinAgent(always, "--cores", strconv.Itoa(cores), "--native")
		if i == 0 {
			a.on = g.pin
		}
		a.start()
	}
	g.awaitEligible(3)
	g.commandOthers("pause")
	return g
}

// pin confines a command to the first agent's processor.
func (g copyGrid) pin(cmd *exec.Cmd) (err error) {
	cmd.Args = append([]string{"taskset", "--cpu-list", g.cpu, cmd.Path}, cmd.Args[1:]...)
	cmd.Path, err = exec.LookPath("taskset")
	return err
}

func (g copyGrid) commandOthers(command string) {
	for _, a := range g.agents[1:] {
		g.must("gridagent", command, "--state", a.state)
	}
}

// startOnFirstPC submits a script, and resumes the other agents when some of its units have printed a line.
func (g copyGrid) startOnFirstPC(script string, units int, awaited ...int) {
	g.t.Helper()
	g.put(g.path("study.sh"), script)
	g.submit(g.nativeJob("study", "sh study.sh ${unit}", units, "memory: 64MiB"))
	for _, unit := range awaited {
		g.until("the unit runs", func() bool { return g.run("gridctl", "logs", "study", strconv.Itoa(unit)).stdout != "" })
	}
	g.commandOthers("resume")
}

func (g copyGrid) expectOutput(unit int, want string) {
	g.t.Helper()
	if got := g.read("results", "units", fmt.Sprintf("%06d", unit), "stdout"); got != want {
		g.t.Errorf("unit %d printed %q, expected %q", unit, got, want)
	}
}

// Three of 24 units draw a long run. Any further run of them would draw a short one.
func TestCopiesDoNotReplaceLongRuns(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newCopyGrid(t, 4, "")
	g.startOnFirstPC(`if [ $(($1 % 8)) = 7 ] && `+onFirstPC+`; then echo long; sleep 100; else echo short; fi`, 24, 7, 15, 23)
	g.must("gridctl", "results", "study", "--wait", "-d", "results")
	for _, unit := range []int{7, 15, 23} {
		g.expectOutput(unit, "long\n")
	}
}

func TestFrozenUnitFinishesElsewhere(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newCopyGrid(t, 1, "")
	g.startOnFirstPC(`if `+onFirstPC+`; then echo first; sleep 3600; else sleep 5; echo elsewhere; fi`, 1, 0)
	g.must("gridagent", "pause", "--state", g.agents[0].state)
	g.awaitRescue()
}

func TestStarvedUnitFinishesElsewhere(t *testing.T) {
	testenv.Nightly(t) // It takes a processor from the other tests, so it does not run in parallel either.
	g := newCopyGrid(t, 1, "")
	for range 4 {
		other := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		other.SysProcAttr = &unix.SysProcAttr{Setsid: true} // Linux divides a processor among sessions first.
		if err := g.pin(other); err != nil {
			t.Fatal(err)
		}
		if err := other.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { t.Log("the other program:", other.Wait()) })
	}
	g.startOnFirstPC(`if `+onFirstPC+`; then echo first; while :; do :; done; else sleep 5; echo elsewhere; fi`, 1, 0)
	g.awaitRescue()
}

func (g copyGrid) awaitRescue() {
	g.t.Helper()
	began := time.Now()
	out := g.must("gridctl", "results", "study", "--wait", "-d", "results")
	g.t.Logf("figure: the unit finished elsewhere after %s", time.Since(began).Round(time.Second))
	if g.expectOutput(0, "elsewhere\n"); strings.Contains(out.stderr, "replaced") {
		g.t.Errorf("a copy because of a PC needs no warning: %s", out.stderr)
	}
}

func TestBackstopWarnsTheSubmitter(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newCopyGrid(t, 1, "max_timeout_minutes: 2\n")
	g.startOnFirstPC(`if `+onFirstPC+`; then echo long; sleep 3600; else echo short; fi`, 1, 0)
	g.must("gridctl", "results", "study", "--wait", "-d", "results").says(t, "unit 0: a copy on another PC finished first", "GRID_SEED")
	g.expectOutput(0, "short\n")
}
