package e2e_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/manifest"
)

// BenchmarkFiguresLimits runs a job with the most files and one with the largest file, on two one-core agents. It needs 50 GB of
// disk. BENCH_SCALE reduces both.
func BenchmarkFiguresLimits(b *testing.B) {
	needDisk(b)
	f := &figures{}
	b.Run("files", func(b *testing.B) {
		const perFolder = 1000
		g, folders := nativeGridOf(patientGrid(b, 4*time.Hour), 2), scaled(b, manifest.MaxFiles/perFolder)
		for n := range folders * perFolder {
			g.put(g.path("data", fmt.Sprintf("site-%04d", n/perFolder), fmt.Sprintf("reading-%07d.csv", n)), fmt.Sprintf("value\n%d\n", n))
		}
		g.writeData("limit.yaml", []byte("name: limit\ncommand: [sh, -c, 'cat $0/* | cksum', '${folder}']\nunits: {folders: data/*}\n"))
		f.addLimit(g, fmt.Sprintf("%d tiny files, a unit for each %d", folders*perFolder, perFolder), "cat data/site-0000/* | cksum")
	})
	b.Run("size", func(b *testing.B) {
		g, mebibytes := nativeGridOf(patientGrid(b, 4*time.Hour), 2), scaled(b, manifest.MaxSplitFile>>20)
		writeRandomText(b, g, 1, int64(mebibytes)<<20)
		const line = "cksum data/000000.txt"
		g.writeData("limit.yaml", fmt.Appendf(nil, "name: limit\ncommand: %s\ninputs: data\nunits: 1\n", line))
		f.addLimit(g, fmt.Sprintf("One file of %d MiB", mebibytes), line)
	})
	f.print()
}

// addLimit measures limit.yaml, whose first unit must print what the shell line prints.
func (f *figures) addLimit(g *grid, what, line string) {
	usage := g.measureJob("limit.yaml")
	direct := exec.Command("sh", "-c", line)
	direct.Dir = g.dir
	want, err := direct.Output()
	if got := g.read("limit-results", "units", "000000", "stdout"); err != nil || got != string(want) {
		g.t.Fatalf("the unit printed %q, expected %q: %v", strings.TrimSpace(got), want, err)
	}
	f.add(what+": submit to results", "completes", "%.0f s", usage.seconds)
	f.addUsage([]jobUsage{usage})
}
