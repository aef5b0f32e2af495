package e2e_test

import (
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// namedMapScript prints the package's folder, and results that differ whenever the calls run again. With an argument, it also
// collects a second map; without one, it leaves that map running.
const namedMapScript = `import os, sys, time, idlegrid
def draw(n): return os.urandom(n).hex()
print(os.path.dirname(idlegrid.__file__))
with idlegrid.Executor() as grid:
    print(list(grid.map(draw, [8, 9], name="draws")))
grid = idlegrid.Executor()
pending = grid.map(time.sleep, [3], name="pending")
assert not sys.argv[1:] or list(pending) == [None]
`

// TestUpgradedPythonKeepsANamedMap runs a script with the last release's Python package, and again after a complete upgrade.
func TestUpgradedPythonKeepsANamedMap(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	python := pythonWithWheel(t)
	g := nativeGridOf(releasedGrid(t, 0), 1)
	released := t.TempDir()
	if err := unpackFromGit(lastRelease+":coordinator/client/python", released); err != nil {
		t.Fatal(err)
	}
	g.put(g.path("project", "draws.py"), namedMapScript)
	folder, before, _ := strings.Cut(g.asSubmitter(0, "env", "PYTHONPATH="+released, python, "draws.py").stdout, "\n")
	if !strings.HasPrefix(folder, released) {
		t.Fatalf("the script imported %s instead of the released package", folder)
	}
	g.upgrade(g.coordinator, g.agents[0])
	if _, after, _ := strings.Cut(g.asSubmitter(0, python, "draws.py", "collect").stdout, "\n"); after != before {
		t.Errorf("the map returned %q, and before the upgrade %q", after, before)
	}
	if all := g.allJobs(); len(all) != 2 {
		t.Errorf("want one job for each map, got %+v", all)
	}
}
