package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// The releases whose programs and files must keep working with this tree's. deploy/api/check.sh has the same list.
const (
	firstRelease   = "e708f600b77732442b37ab70b4b9138df77efa3f"
	secondRelease  = "cd536ab336b297fc59e481c82ff5afe95ebc2971"
	thirdRelease   = "83480f6fe5ba9f91578605f8a3ee72268cd7b420"
	fourthRelease  = "b00025338ce2f844d1988a52c4125fe4546c4bcc"
	fifthRelease   = "432b12d1ca1d109d30cbe1e85558dff5adc17ece"
	sixthRelease   = "41abe6e3b1fd46e7e490947c1ca7b7e7b7c16f60"
	seventhRelease = "80b4939b6967e9f2dfe613203e7f1ce17e7f820b"
)

var releases = []string{firstRelease, secondRelease, thirdRelease, fourthRelease, fifthRelease, sixthRelease, seventhRelease}

var newestRelease = releases[len(releases)-1]

// forEachRelease runs a parallel subtest for each commit.
func forEachRelease(t *testing.T, commits []string, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range commits {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			test(t, commit)
		})
	}
}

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
	programs := filepath.Join(cache, "idlegrid-test", commit)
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
	if err := runBuildTool(nil, "go", "-C", source, "build", "-buildvcs=false", "-ldflags=-w", "-o", built+string(filepath.Separator),
		"./agent/cmd/...", "./coordinator/cmd/..."); err != nil {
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

// releasedPrograms returns the folder of a release's programs. A test that needs any but the oldest or the newest release runs
// only in the nightly suite.
func releasedPrograms(t testing.TB, commit string) string {
	t.Helper()
	if commit != firstRelease && commit != newestRelease {
		testenv.Nightly(t)
	}
	if err := exec.Command("git", "cat-file", "-e", commit).Run(); err != nil {
		t.Skipf("this checkout lacks the released commit (a shallow clone needs git fetch --unshallow): %v", err)
	}
	programs, err := buildReleased(commit)
	if err != nil {
		t.Fatalf("build the released programs: %v", err)
	}
	return programs
}

// releasedGrid starts a grid of released programs. Set its programs to "" to start this tree's from then on.
func releasedGrid(t *testing.T, commit string, agents int) *grid {
	t.Helper()
	g := emptyGridOf(t, patience, releasedPrograms(t, commit))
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
	forEachRelease(t, releases, func(t *testing.T, commit string) {
		testUpgrade(t, releasedGrid(t, commit, 2))
	})
}

func testUpgrade(t *testing.T, g *grid) {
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
	forEachRelease(t, releases, func(t *testing.T, commit string) {
		g := releasedGrid(t, commit, 2)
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
	})
}

// TestReleasedAgentsSkipNewJobs gives a mixed pool jobs with features that the released agent does not know. That agent stewards
// and stores them, but runs none of their units, even while it is the only one that could.
func TestReleasedAgentsSkipNewJobs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, firstRelease, 2)
	old, upgraded := g.agents[0], g.agents[1]
	const wasm = "program: counter.wasm\n"
	features := map[string]string{
		"parameters": wasm + "units: {parameters: {a: [1, 2, 3]}}\nargs: ['${a}', none]",
		"first":      wasm + "units: {count: 3, first: 1}\nargs: ['${unit}', none]",
		"files":      wasm + "units: {files: '*.wasm'}\nargs: ['${file}', none]",
		"seed":       wasm + "units: 3\nseed: 7\nargs: ['${unit}', none]",
	}
	if runtime.GOOS == "linux" {
		features["native"] = "command: echo ${unit}\nunits: 3"
		upgraded.flags = append(upgraded.flags, "--native")
	}
	g.upgrade(g.coordinator, upgraded)
	g.must("gridagent", "pause", "--state", upgraded.state)
	ids := map[string]jobs.JobID{}
	for name, text := range features {
		job := g.job(name, 1, 1, "")
		if err := os.WriteFile(job, []byte("name: "+name+"\n"+text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		g.must("gridctl", "run", job, "-d", name+"-local")
		ids[name] = g.submit(job)
	}
	// The released agent takes the oldest job first, so it has passed over the others when this one is done.
	g.must("gridctl", "submit", g.job("plain", 3, 1, ""), "--wait")
	g.must("gridagent", "resume", "--state", upgraded.state)
	for name, id := range ids {
		g.must("gridctl", "results", id.String(), "--wait", "-d", name+"-results")
		g.sameUnits(name+"-results", name+"-local")
		if g.hasRun(old, id) {
			t.Errorf("the released agent ran units of %s", name)
		}
	}
}
