package e2e_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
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
accept_risks: attribute:times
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
