package e2e_test

import (
	"testing"

	"idlegrid/jobs/testenv"
)

// TestReleasedAgentsReadCurrentTables gives the last release a block that is both a file and standard input, and then a
// subset without the values of the reused units.
func TestReleasedAgentsReadCurrentTables(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, 1)
	g.agents[0].flags = append(g.agents[0].flags, "--native")
	g.switchTo(g.programs, g.agents...)
	g.programs = ""
	g.needSandbox()
	job := g.path("project", "job.yaml")
	g.put(job, `name: blocks
command: [sh, -c, 'echo $GRID_UNIT $(sort -u "$GRID_PARAM_block" | wc -l) $(wc -l)']
inputs: ['${block}']
stdin: ${block}
units: {split: words.txt, records: 3, header: 0}
reuse: true
`)
	for _, step := range []struct{ words, reused, second string }{
		{"a\na\nb\nc\nc\nc\n", "0 of 2", "^1 1 3$"},
		{"a\na\nb\nc\nd\ne\n", "1 of 2", "^1 3 3$"},
	} {
		g.put(g.path("project", "words.txt"), step.words)
		g.must("gridctl", "submit", job, "--wait", "--replace").says(t, "reusing the results of "+step.reused)
		out := g.must("gridctl", "results", "blocks", "--concat")
		out.printed(t, "^0 2 3$")
		out.printed(t, step.second)
	}
}
