package e2e_test

import (
	"os"
	"path/filepath"
	"testing"
)

// savedMapModule has the function of the saved maps. It is in a module, so that their fingerprints do not depend on Python's
// bytecode. Its results differ whenever a call runs again.
const savedMapModule = `import os

def draw(size):
    print("drawing", size)
    return size, os.urandom(size).hex()
`

// savedMapScript finishes one named map, and leaves another running.
const savedMapScript = `import json, pathlib, sys, idlegrid, draws
assert idlegrid.__file__.startswith(sys.argv[1]), idlegrid.__file__
with idlegrid.Executor() as grid:
    results = list(grid.map(draws.draw, [4, 5, 6], name="finished"))
pathlib.Path(sys.argv[2]).write_text(json.dumps(results))
grid = idlegrid.Executor()
pending = grid.map(draws.draw, [7, 8], name="pending")
`

// releasedPython is an interpreter, and the folder with a release's Python package.
type releasedPython struct{ interpreter, source string }

func preparePython(t *testing.T, commit string, number int) (p releasedPython) {
	t.Helper()
	if number < savesBackup {
		return p
	}
	interpreter, err := cachedCondaPython("python=3.12 cloudpickle")
	noError(t, err)
	p = releasedPython{interpreter, t.TempDir()}
	noError(t, unpackFromGit(commit+":coordinator/client/python", p.source))
	return p
}

// saveNamedMaps writes the folder "python". The maps run on a second grid, which is not saved because it stores Python itself.
// The units of the unfinished map are downloaded instead.
func (s *releaseSaver) saveNamedMaps(python releasedPython) {
	g := emptyGridOf(s.t, patience, s.programs)
	g.coordinator.flags = []string{"--page", "none"}
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	nativeGridOf(g, 1)

	s.put(s.path("python", "project", "draws.py"), savedMapModule)
	s.put(s.path("python", "project", "run.py"), savedMapScript)
	noError(s.t, os.Symlink(s.path("python", "project"), g.path("project")))
	g.asSubmitter(0, "env", "PYTHONPATH="+python.source, python.interpreter, "-B", "run.py", python.source, s.path("python", "finished.json"))

	pending, err := filepath.Glob(s.path("python", "project", ".idlegrid", "pending", "jobs", "*"))
	if err != nil || len(pending) == 0 {
		s.t.Fatalf("the unfinished map has no job: %v", err)
	}
	for _, path := range pending {
		job := filepath.Base(path)
		g.must("gridctl", "results", job, "--wait", "--seal=false", "-d", s.path("python", "jobs", job))
	}
}
