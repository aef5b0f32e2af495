package e2e_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
)

// steadyScript uses about a tenth of a core until the Unix time $2, and then prints the digest of $1. All runs end at the same
// time, so a test's duration does not depend on restarts or on the machine's load.
const steadyScript = `while [ "$(date +%s)" -lt "$2" ]; do
	i=0
	while [ $i -lt 35000 ]; do i=$((i + 1)); done
	sleep 0.9
done
printf %s "$1" | sha256sum
`

// steadyJob is a native job whose runs the test finds among the agents' processes.
type steadyJob struct {
	g     *grid
	id    jobs.JobID
	units int
}

// unitRun is a process that runs a unit of a steadyJob.
type unitRun struct {
	unit, agent string
	pid         int
}

// startSteadyJob submits a job that ends after a duration, and waits until all its units run.
func (g *grid) startSteadyJob(units int, duration time.Duration) steadyJob {
	g.t.Helper()
	g.put(g.path("steady.sh"), steadyScript)
	command := fmt.Sprint("sh steady.sh ${unit} ", time.Now().Add(duration).Unix())
	j := steadyJob{g: g, units: units, id: g.submit(g.nativeJob("steady", command, units, "bundle: 1", "memory: 64MiB"))}
	g.until("each unit has one run", j.runsEachUnitOnce)
	return j
}

// runs returns the job's running and frozen processes.
func (j steadyJob) runs() (runs []unitRun) {
	for _, a := range j.g.agents {
		runs = append(runs, steadyRunsBelow(a.name, a.cmd.Process.Pid)...)
	}
	return runs
}

// steadyRunsBelow does not descend into a run, because its subshells have the same command line.
func steadyRunsBelow(agent string, parent int) (runs []unitRun) {
	for _, pid := range childrenOf(parent) {
		command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // A process may end meanwhile.
		if args := strings.Split(string(command), "\x00"); len(args) > 2 && args[1] == "steady.sh" {
			runs = append(runs, unitRun{unit: args[2], agent: agent, pid: pid})
		} else {
			runs = append(runs, steadyRunsBelow(agent, pid)...)
		}
	}
	return runs
}

func (j steadyJob) runsEachUnitOnce() bool {
	runs, units := j.runs(), map[string]bool{}
	for _, r := range runs {
		units[r.unit] = true
	}
	return len(runs) == j.units && len(units) == j.units
}

// checkAlive fails the test if one of some earlier runs has ended.
func (j steadyJob) checkAlive(when string, earlier []unitRun) {
	j.g.t.Helper()
	runs := j.runs()
	for _, r := range earlier {
		if !slices.Contains(runs, r) {
			j.g.t.Errorf("%s, the run %v is gone; the runs are %v", when, r, runs)
		}
	}
}

// checkResults waits for the job, and compares its results with a direct computation.
func (j steadyJob) checkResults() {
	j.g.t.Helper()
	var want strings.Builder
	for unit := range j.units {
		fmt.Fprintf(&want, "%x  -\n", sha256.Sum256(fmt.Append(nil, unit)))
	}
	if got := j.g.must("gridctl", "results", j.id.String(), "--wait", "--concat").stdout; got != want.String() {
		j.g.t.Errorf("the units printed\n%sexpected\n%s", got, want.String())
	}
}
