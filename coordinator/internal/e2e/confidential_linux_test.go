package e2e_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// canaries maps each part of a job to a text that occurs nowhere else.
type canaries map[string]string

func newCanaries() canaries {
	c := canaries{}
	for _, part := range []string{"command", "variable", "input", "name", "stdout", "file", "checkpoint", "failure"} {
		c[part] = part + "-" + rand.Text()
	}
	return c
}

// canaryScript makes the canaries of results and checkpoints from two halves, so that they are not in any input. Unit 0 finishes
// after ten checkpoints. The last unit fails until it has more time.
const canaryScript = `
if [ "$1" = 0 ]; then
	echo "checkpoint-$CHECKPOINT" >> "$GRID_CHECKPOINT/state"
	if [ "$(wc -l < "$GRID_CHECKPOINT/state")" -lt 10 ]; then
		until [ -e "$GRID_STOP" ]; do sleep 0.1; done
		exit 85
	fi
fi
if [ "$1" = 3 ]; then echo "failure-$FAILURE" >&2; exit 7; fi
echo "stdout-$STDOUT $1 $2 $SECRET"
{ echo "file-$FILE"; cat data/*; } > result.txt
`

func (g *grid) writeCanaryJob(name string, c canaries, more string) string {
	half := func(part string) string { return strings.TrimPrefix(c[part], part+"-") }
	g.put(g.path(name, "run.sh"), canaryScript)
	g.put(g.path(name, "data", c["name"]), c["input"]+"\n")
	g.put(g.path(name, "job.yaml"), fmt.Sprintf(
		"name: %s\ncommand: [sh, run.sh, '${unit}', %s]\ninputs: [run.sh, data]\nunits: 4\nbundle: 1\ncheckpoint: 1s\nretries: 0\ncopies: 0\n"+
			"env: {SECRET: %s, CHECKPOINT: %s, FAILURE: %s, STDOUT: %s, FILE: %s}\n%s\n",
		name, c["command"], c["variable"], half("checkpoint"), half("failure"), half("stdout"), half("file"), more))
	return g.path(name, "job.yaml")
}

// findCanaries adds to found the parts whose canaries are in the state folders, temporary folders or logs of daemons.
func (g *grid) findCanaries(found map[string]string, c canaries, daemons ...*daemon) {
	g.t.Helper()
	search := func(path string, entry fs.DirEntry, err error) error {
		content := []byte(path)
		if err == nil && entry.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			content = append(content, data...)
		}
		for part, canary := range c {
			if bytes.Contains(content, []byte(canary)) {
				found[part] = path
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // The daemon has just removed it.
			return nil
		}
		return err
	}
	for _, d := range daemons {
		for _, root := range []string{d.state, d.state + "-tmp", d.logPath()} {
			if err := filepath.WalkDir(root, search); err != nil {
				g.t.Fatal(err)
			}
		}
	}
}

func (g *grid) startWithOwnTemp(d *daemon) {
	g.put(filepath.Join(d.state+"-tmp", "empty"), "")
	d.env = append(d.env, "TMPDIR="+d.state+"-tmp")
	d.start()
	d.flags = append(slices.Clone(d.flags), "--listen", d.addresses().Grid) // for a restart
}

// canaryGrid has a group of two agents, and one other agent for each folder of programs. "" stands for those of this tree.
func canaryGrid(t *testing.T, others ...string) (g *grid, members, outsiders []*daemon) {
	g = emptyGrid(t, patience)
	g.coordinator.flags = append(g.coordinator.flags, "--page", "127.0.0.1:0")
	g.startWithOwnTemp(g.coordinator)
	g.as(operator, func() { g.must("gridctl", "login", g.token("--role", "operator", "--owner", operator)) })
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	g.needSandbox()
	flags := []string{"--cores", "1", "--lease-period", "2s", "--lease-ttl", "10s", "--log-level", "debug"}
	for _, programs := range append([]string{"", ""}, others...) {
		if g.programs = programs; programs == "" {
			g.startWithOwnTemp(g.joinAgent(always, append(flags, "--native")...))
		} else {
			g.startWithOwnTemp(g.joinAgent(always, flags...))
		}
	}
	g.programs = ""
	g.awaitEligible(len(g.agents))
	members, outsiders = g.agents[:2], append([]*daemon{g.coordinator}, g.agents[2:]...)
	g.as(operator, func() {
		g.must("gridctl", "group", "add", "finance", members[0].addresses().ID, members[1].addresses().ID, "--submitter", alice)
	})
	return g, members, outsiders
}

// awaitCheckpoint returns the agent that runs unit 0, once another agent knows of its checkpoint.
func (g *grid) awaitCheckpoint(id jobs.JobID) *daemon {
	s := newScribe(g)
	var author jobs.AgentID
	g.until("a checkpoint is announced", func() (known bool) {
		author, known = s.saved(id)
		return known
	})
	return g.agent(author)
}

func TestConfidentialJobLeavesNoCanaryOutsideItsGroup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g, members, outsiders := canaryGrid(t, "", releasedPrograms(t))
	c, leaked := newCanaries(), map[string]string{}
	id := g.submit(g.writeCanaryJob("secret", c, "group: finance"))
	runner := g.awaitCheckpoint(id)
	runnerID := g.idOf(runner)

	g.as(operator, func() {
		g.exits(1, "gridctl", "logs", "secret", "0", "--follow").says(t, "confidential")
		g.exits(1, "gridctl", "results", "secret", "-d", "stolen").says(t, "confidential")
	})
	get := g.browse(alice)
	for path, want := range map[string]int{"": http.StatusOK, "/units": http.StatusForbidden} {
		if code, page := get("/jobs/" + id.String() + path); code != want || !strings.Contains(page, "the web UI cannot show") || strings.Contains(page, "Download") {
			t.Errorf("the web UI's page %q: %d\n%s", path, code, page)
		}
	}
	g.findCanaries(leaked, c, outsiders...)

	g.coordinator.kill()
	runner.kill()
	g.exits(3, "gridctl", "results", "secret", "--wait", "--seal=false", "-d", "results")
	for unit := range 3 {
		folder := filepath.Join("results", "units", fmt.Sprintf("%06d", unit))
		if got, want := g.read(folder, "stdout"), fmt.Sprintf("%s %d %s %s\n", c["stdout"], unit, c["command"], c["variable"]); got != want {
			t.Errorf("unit %d printed %q, want %q", unit, got, want)
		}
		if got, want := g.read(folder, "out", "result.txt"), c["file"]+"\n"+c["input"]+"\n"; got != want {
			t.Errorf("unit %d wrote %q, want %q", unit, got, want)
		}
	}
	if out := g.must("gridctl", "logs", "secret", "3"); !strings.Contains(out.stdout+out.stderr, c["failure"]) {
		t.Errorf("the failed unit's logs: %+v", out)
	}
	runner.start()
	g.coordinator.start()
	g.awaitEligible(len(g.agents))
	if resumedFrom := g.wentOnFrom(id); !slices.Contains(resumedFrom, runnerID) {
		t.Errorf("no unit resumed from the killed agent's checkpoint: %v", resumedFrom)
	}
	for _, r := range g.allReports(id) {
		if !slices.Contains(members, g.agent(r.Author)) {
			t.Errorf("%s is not in the group, and reported units", g.agent(r.Author).name)
		}
	}
	g.findCanaries(leaked, c, outsiders...)
	for part, path := range leaked {
		t.Errorf("the canary of the %s is in %s", part, path)
	}

	g.must("gridctl", "cancel", "secret", "--yes")
	g.until("the members have removed their decrypted files", func() bool {
		left, err := filepath.Glob(g.path("agent*", "checkpoints", "*"))
		return err == nil && len(left) == 0
	})
}

// The search for canaries would prove nothing if they were invisible in an ordinary job too.
func TestOrdinaryJobLeavesEveryCanaryOnOtherMachines(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	// canaryGrid allows no native jobs on released agents, so these outsiders only store the job.
	g, _, outsiders := canaryGrid(t, releasedPrograms(t), releasedPrograms(t))
	c, leaked := newCanaries(), map[string]string{}
	g.awaitCheckpoint(g.submit(g.writeCanaryJob("open", c, "")))
	g.findCanaries(leaked, c, outsiders...)
	g.exits(3, "gridctl", "results", "open", "--wait", "--seal=false", "-d", "results")
	g.findCanaries(leaked, c, outsiders...)
	if len(leaked) != len(c) {
		t.Errorf("found only the canaries of %v", slices.Sorted(maps.Keys(leaked)))
	}
}
