package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs/testenv"
)

// nativeGrid starts a grid of one-core agents that run native jobs.
func nativeGrid(t testing.TB, agents int, flags ...string) *grid {
	t.Helper()
	return nativeGridOf(newGrid(t), agents, flags...)
}

// nativeGridOf adds one-core agents that run native jobs to a grid without agents.
func nativeGridOf(g *grid, agents int, flags ...string) *grid {
	g.t.Helper()
	g.needSandbox()
	for range agents {
		g.addAgent(always, append([]string{"--cores", "1", "--native"}, flags...)...)
	}
	g.awaitEligible(agents)
	return g
}

func (g *grid) needSandbox() {
	g.t.Helper()
	if out := g.run("gridctl", "run", g.nativeJob("probe", "true", 1), "--unit", "0"); out.code != 0 {
		testenv.Missing(g.t, "%s does not work here: %s", executor.NativeRuntime(), out.stderr)
	}
}

func (g *grid) nativeJob(name, command string, units int, more ...string) string {
	g.t.Helper()
	text := fmt.Sprintf("name: %s\ncommand: %q\nunits: %d\n%s\n", name, command, units, strings.Join(more, "\n"))
	if err := os.WriteFile(g.path(name+".yaml"), []byte(text), 0o600); err != nil {
		g.t.Fatal(err)
	}
	return g.path(name + ".yaml")
}

func needMicromamba(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("micromamba"); err != nil {
		testenv.Missing(t, "%v", err)
	}
}

// directDelays runs the Python example without any code of the grid, once for all tests. It returns the output of the units
// followed by the table.
var directDelays = sync.OnceValues(func() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	dir := filepath.Join(os.Getenv(binVariable), "delays") // TestMain removes it.
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		return "", err
	}
	var stderr strings.Builder
	direct := exec.CommandContext(ctx, "sh", "-ec", `
		micromamba create -qy -p "$PWD/env" --no-pyc --override-channels -c conda-forge python=3.12 numpy >&2
		for file in data/*.csv; do mkdir -p "units/${file#*/}"; env/bin/python fit.py "$file" >"units/${file#*/}/stdout"; done
		cat units/*/stdout
		env/bin/python rank.py`)
	direct.Dir, direct.Stderr = dir, &stderr
	out, err := direct.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, &stderr)
	}
	return string(out), nil
})

// checkDelays compares a results folder of the Python example with the direct run.
func (g *grid) checkDelays(results string) {
	g.t.Helper()
	want, err := directDelays()
	if err != nil {
		g.t.Fatalf("the direct run: %v", err)
	}
	var got strings.Builder
	for n := range 12 {
		got.WriteString(g.read(results, "units", fmt.Sprintf("%06d", n), "stdout"))
	}
	if got.WriteString(g.read(results, "combined", "out", "delays.csv")); got.String() != want {
		g.t.Errorf("the units and the table:\n%s\nexpected:\n%s", &got, want)
	}
}

// TestDelays runs the Python example while an agent is killed, and compares it with a run that involves no code of the grid.
func TestDelays(t *testing.T) {
	testenv.Nightly(t) // CI runs this example in TestDelaysInAnOffice.
	t.Parallel()
	needMicromamba(t)
	g := nativeGrid(t, 3, "--lease-period", "2s", "--lease-ttl", "10s")
	if err := os.CopyFS(g.path("delays"), os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		t.Fatal(err)
	}
	g.submit(g.path("delays", "job.yaml"))
	g.until("a unit is accepted", func() bool { return g.status("delays").Accepted > 0 })
	g.agents[0].kill()
	if s := g.status("delays"); s.Accepted == 12 {
		t.Error("the job was over before the agent was killed")
	}
	g.must("gridctl", "wait", "delays")
	g.must("gridctl", "results", "delays", "-d", "results")
	g.checkDelays("results")
}

func TestPackagesReplaceFilesOfSealedJobs(t *testing.T) {
	testenv.Nightly(t)
	needMicromamba(t)
	t.Parallel()
	g := nativeGrid(t, 1, "--disk-gib", "1")
	for n := range 4 {
		name := fmt.Sprint("old", n)
		if err := errors.Join(os.WriteFile(g.path(name), []byte(name), 0o600), os.Truncate(g.path(name), 190<<20)); err != nil {
			t.Fatal(err)
		}
		g.must("gridctl", "submit", g.nativeJob(name, "true", 1, "inputs: ["+name+"]"), "--wait")
	}
	job := g.nativeJob("numpy", "python -c 'import numpy'", 1, "packages: [python=3.12, numpy]")
	g.must("gridctl", "submit", job, "--wait", "--timeout", "3m").says(t, "1 unit accepted")
}
