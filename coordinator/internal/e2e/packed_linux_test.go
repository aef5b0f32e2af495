package e2e_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// Packing is invisible to units: they get the same files and seeds as in a local run, which does not pack.
func TestPackedJobEqualsALocalRun(t *testing.T) {
	t.Parallel()
	g := nativeGrid(t, 2)
	for i := range 70 {
		g.put(g.path("project", "data", fmt.Sprintf("%02d.txt", i)), strings.Repeat("data\n", i))
		g.put(g.path("project", "lib", fmt.Sprintf("%02d.txt", i)), fmt.Sprintln("shared", i))
	}
	g.put(g.path("project", "job.yaml"), `name: packed
command: [sh, -c, 'echo $GRID_SEED; cksum; cat "$GRID_PARAM_file" lib/* | cksum; [ "$GRID_PARAM_file" -nt lib/00.txt ] && echo newer >&2; true']
inputs: lib
stdin: ${file}
units: {files: data/*.txt}
combine: {command: [sh, -c, 'cat units/*/stdout lib/* | cksum']}
`)
	local := g.inProject(0, "run", "job.yaml", "-d", "local", "--table", "local.csv").stdout
	onGrid := g.inProject(0, "submit", "job.yaml", "--wait", "--table", "grid.csv").stdout
	if !strings.HasSuffix(onGrid, local) || local == "" || g.read("project", "local.csv") != g.read("project", "grid.csv") {
		t.Errorf("combined: %q here and %q on the grid; tables:\n%s\n%s", local, onGrid, g.read("project", "local.csv"), g.read("project", "grid.csv"))
	}
	if got := g.read("project", "packed-results", "units", "000069", "stderr"); got != "" {
		t.Errorf("inputs have different times: %s", got)
	}
	if described := g.inProject(0, "describe", "packed", "-o", "json").stdout; !strings.Contains(described, "data/69.txt") {
		t.Errorf("describe does not list the files: %s", described)
	}
	stored, err := filepath.Glob(g.path("coordinator", "blobs", "refs", "*"))
	if err != nil || len(stored) == 0 || len(stored) > 20 {
		t.Errorf("the coordinator has %d blobs, %v", len(stored), err)
	}
}

// The second release does not know packs. Its agents store a packed job without running it, and its gridctl downloads the results but
// refuses the combine step, which would lack the packed files.
func TestPackedJobBesideTheSecondRelease(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	released := releasedPrograms(t, secondRelease)
	g := nativeGrid(t, 1)
	g.programs = released
	g.addAgent(always, "--cores", "1", "--native")
	g.programs = ""
	g.awaitEligible(2)
	for i := range manifest.MaxInputs { // so many that the job is packed in any pool
		g.put(g.path("project", "data", fmt.Sprint(i%4), fmt.Sprint(i)), "")
	}
	g.put(g.path("project", "shared"), "shared\n")
	g.put(g.path("project", "job.yaml"), `name: packed
command: [sh, -c, 'ls $0 | wc -l', '${folder}']
inputs: shared
units: {folders: data/*}
combine: {command: [sh, -c, 'cat units/*/stdout shared | xargs']}
`)
	id := g.submit(g.path("project", "job.yaml"))
	if out := g.inProject(0, "results", "packed", "--wait").stdout; out != "4096 4096 4096 4096 shared\n" || g.hasRun(g.agents[1], id) {
		t.Errorf("combined: %q; the older agent ran units: %t", out, g.hasRun(g.agents[1], id))
	}
	g.programs = released
	out := g.runIn(g.path("project"), "gridctl", "results", "packed", "-d", "older")
	if out.code == 0 || out.stdout != "" || !strings.Contains(out.stderr, "upgrade gridctl") || g.read("project", "older", "units", "000003", "stdout") != "4096\n" {
		t.Errorf("the older gridctl: %+v", out)
	}
}

// The second release does not know that a job may run only some of its units.
func TestSecondReleaseDoesNotMislabelChangedUnits(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	released := releasedPrograms(t, secondRelease)
	g := nativeGrid(t, 1)
	g.put(g.path("project", "job.yaml"), "name: changed\ncommand: cat ${file}\nunits: {files: data/*}\nreuse: true\n")
	g.put(g.path("project", "data", "kept"), "1")
	for _, text := range []string{"2", "3"} {
		g.put(g.path("project", "data", "rewritten"), text)
		g.inProject(0, "submit", "job.yaml", "--wait", "--replace")
	}
	g.programs = released
	out := g.runIn(g.path("project"), "gridctl", "results", "changed", "-d", "older")
	if index := g.read("project", "older", "units.json"); !strings.Contains(out.stderr, "upgrade gridctl") || strings.Contains(index, "data/kept") {
		t.Errorf("the older gridctl: %+v\n%s", out, index)
	}
}
