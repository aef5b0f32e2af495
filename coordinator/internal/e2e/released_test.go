package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// lastRelease is the only release whose programs must work with this tree's. deploy/api/check.sh and deploy/test/systemd.sh name it too.
const lastRelease = "88626682"

// buildingRelease keeps parallel tests from building a release twice.
var buildingRelease sync.Mutex

// buildReleased builds a release from git, once for each user of a machine, and returns the folder of its programs.
func buildReleased(commit string) (string, error) {
	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	count, err := exec.Command("git", "rev-list", "--count", commit).Output()
	if err != nil {
		return "", fmt.Errorf("count the commits of %s: %w", commit, err)
	}
	version := "0.0." + strings.TrimSpace(string(count))
	programs := filepath.Join(cache, "idlegrid-test", version+"-"+commit)
	if _, err := os.Stat(programs); err == nil {
		return programs, nil
	}
	if err := os.MkdirAll(filepath.Dir(programs), 0o700); err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(filepath.Dir(programs), "source-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	if err := unpackFromGit(commit, source); err != nil {
		return "", err
	}
	built := filepath.Join(source, "bin")
	if err := runBuildTool(nil, "go", "-C", source, "build", "-buildvcs=false", "-ldflags=-w -X idlegrid/agent/program.packageVersion="+version,
		"-o", built+string(filepath.Separator), "./agent/cmd/...", "./coordinator/cmd/..."); err != nil {
		return "", err
	}
	if err := os.Rename(built, programs); err != nil && !os.IsExist(err) { // another run may have been faster
		return "", err
	}
	return programs, nil
}

// unpackFromGit writes the files of a commit, or of "COMMIT:FOLDER", into dir, which must exist and be an absolute path.
func unpackFromGit(tree, dir string) error {
	archive := filepath.Join(dir, "source.tar")
	if err := runBuildTool(nil, "git", "archive", "-o", archive, tree); err != nil {
		return err
	}
	return runBuildTool(nil, "tar", "-xf", archive, "-C", dir)
}

// releasedPrograms returns the folder of the last release's programs.
func releasedPrograms(t testing.TB) string {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", lastRelease).Run(); err != nil {
		t.Skipf("this checkout lacks the released commit (a shallow clone needs git fetch --unshallow): %v", err)
	}
	programs, err := buildReleased(lastRelease)
	if err != nil {
		t.Fatalf("build the released programs: %v", err)
	}
	return programs
}

// releasedGrid starts a grid of released programs. Set its programs to "" to start this tree's from then on.
func releasedGrid(t *testing.T, agents int) *grid {
	t.Helper()
	g := emptyGridOf(t, patience, releasedPrograms(t))
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	for range agents {
		g.addAgent(always)
	}
	g.awaitEligible(agents)
	return g
}

// upgrade restarts daemons with this tree's programs, and uses this tree's gridctl from now on.
func (g *grid) upgrade(daemons ...*daemon) {
	g.t.Helper()
	g.switchTo("", daemons...)
}

// switchTo is upgrade for the programs in a folder.
func (g *grid) switchTo(programs string, daemons ...*daemon) {
	g.t.Helper()
	g.programs = programs
	for _, d := range daemons {
		d.flags = append(d.flags, "--listen", d.addresses().Grid)
		d.stop()
		d.start()
		if damaged, _ := filepath.Glob(filepath.Join(d.state, "*.damaged")); len(damaged) > 0 {
			g.t.Errorf("the change of version set files aside: %v", damaged)
		}
	}
	g.awaitEligible(len(g.agents))
}

// hasRun reports whether an agent has reported units of a job.
func (g *grid) hasRun(a *daemon, id jobs.JobID) bool {
	for _, r := range g.reports(a, id) {
		if r.Author == g.idOf(a) && len(r.Bundles) > 0 {
			return true
		}
	}
	return false
}

// TestUpgrade upgrades a grid one machine at a time, while it has a finished job and a running one.
func TestUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, 2)
	released := g.programs
	used, unused := g.token("--role", "submitter"), g.token("--role", "submitter")
	g.as("bob", func() { g.must("gridctl", "login", used) })
	finished := g.submit(g.job("finished", 40, 1, ""))
	g.must("gridctl", "results", "finished", "--wait", "-d", "expected")
	reports := g.allReports(finished)
	running := g.submit(g.job("running", 40, 300e6, "bundle: 1"))
	g.until("the job has begun", func() bool { return g.hasRun(g.agents[0], running) || g.hasRun(g.agents[1], running) })
	g.exits(3, "gridctl", "results", "running", "-d", "continued")

	g.upgrade(g.agents[0])
	g.must("gridctl", "results", "running", "--wait", "-d", "continued")
	g.sameUnits("continued", "expected")

	g.upgrade(g.coordinator)
	keys := g.must("gridcoordinator", "keys", "--state", g.coordinator.state)
	keys.printed(t, `^\w+ +submitter +alice .* active$`)
	for _, a := range g.agents {
		keys.printed(t, `^`+g.idOf(a).Short()+` +agent .* active$`)
	}
	g.as("carol", func() {
		g.exits(1, "gridctl", "login", used).says(t, "used already")
		g.must("gridctl", "login", unused)
	})
	// Either gridctl submits a job that both agents work on, and the other gridctl fetches it.
	for i, programs := range [][2]string{{released, ""}, {"", released}} {
		name := fmt.Sprint("mixed-", i)
		g.programs = programs[0]
		id := g.submit(g.job(name, 40, 100e6, "bundle: 1"))
		g.programs = programs[1]
		g.must("gridctl", "results", id.String(), "--wait", "-d", name+"-results")
		g.sameUnits(name+"-results", "expected")
		if slices.ContainsFunc(g.agents, func(a *daemon) bool { return !g.hasRun(a, id) }) {
			t.Errorf("an agent ran nothing of %s", name)
		}
	}

	g.upgrade(g.agents[1])
	g.must("gridctl", "results", "finished", "-d", "again")
	g.sameUnits("again", "expected")
	after := g.allReports(finished)
	for id := range reports {
		if after[id] == nil {
			t.Errorf("report %s is gone", id)
		}
	}
}

// TestUpgradedAgentResumesAReleasedCheckpoint stops a released agent in the middle of a unit.
func TestUpgradedAgentResumesAReleasedCheckpoint(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := releasedGrid(t, 2)
	old, upgraded := g.agents[0], g.agents[1]
	oldID := g.idOf(old)
	g.upgrade(g.coordinator, upgraded)
	job := g.example("tour", "small.yaml", filepath.Join(examples, "tour", "airports.csv"), filepath.Join(os.Getenv(binVariable), "tour.wasm"))
	if err := os.WriteFile(job, []byte(longTour), 0o600); err != nil {
		t.Fatal(err)
	}
	g.must("gridctl", "run", job, "-d", "expected")

	g.must("gridagent", "pause", "--state", upgraded.state)
	id, s := g.submit(job), newScribe(g)
	g.until("the upgraded agent knows of a checkpoint", func() bool {
		_, known := s.saved(id)
		return known
	})
	old.stop()
	g.agents = []*daemon{upgraded}
	g.must("gridagent", "resume", "--state", upgraded.state)
	g.must("gridctl", "results", id.String(), "--wait", "-d", "resumed")
	g.sameUnits("resumed", "expected")
	if from := g.wentOnFrom(id); !slices.Contains(from, oldID) {
		t.Errorf("the unit resumed from checkpoints by %v, expected one by %s", from, oldID)
	}
}
