package e2e_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/benchsize"
	"idlegrid/jobs/manifest"
)

// BenchmarkFiguresLimits runs a job with many files and one with a file that must be split, on two one-core agents.
// BENCH_SCALE=6.4 reaches the most files and the largest file that a job may have.
func BenchmarkFiguresLimits(b *testing.B) {
	needDisk(b)
	f := &figures{}
	b.Run("files", func(b *testing.B) {
		folders := min(benchsize.Scale(b, 160, benchsize.Room{Memory: 0.5, Files: 1}), manifest.MaxFiles/filesPerFolder)
		g := nativeGridOf(patientGrid(b, 4*time.Hour), 2)
		g.writeTinyFilesJob("limit.yaml", folders)
		f.addLimit(g, fmt.Sprintf("%d tiny files, a unit for each %d", folders*filesPerFolder, filesPerFolder), "cat data/site-0000/* | cksum")
	})
	b.Run("size", func(b *testing.B) {
		mebibytes := min(benchsize.Scale(b, 1280, benchsize.Room{Memory: 0.3, Files: 8.1}), manifest.MaxSplitFile>>20)
		g := nativeGridOf(patientGrid(b, 4*time.Hour), 2)
		writeRandomText(b, g, 1, int64(mebibytes)<<20)
		const line = "cksum data/000000.txt"
		g.writeData("limit.yaml", fmt.Appendf(nil, "name: limit\ncommand: %s\ninputs: data\nunits: 1\n", line))
		f.addLimit(g, fmt.Sprintf("One file of %d MiB", mebibytes), line)
	})
	f.print()
}

const filesPerFolder = 1000

// writeTinyFilesJob fills "data" with folders of tiny files, and writes a job with a unit for each folder.
func (g *grid) writeTinyFilesJob(file string, folders int) {
	for n := range folders * filesPerFolder {
		g.put(g.path("data", fmt.Sprintf("site-%04d", n/filesPerFolder), fmt.Sprintf("reading-%07d.csv", n)), fmt.Sprintf("value\n%d\n", n))
	}
	g.writeData(file, []byte("name: limit\ncommand: [sh, -c, 'cat $0/* | cksum', '${folder}']\nunits: {folders: data/*}\n"))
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
	f.add(what+": submit to results", "%.0f s", usage.seconds)
	f.addUsage([]jobUsage{usage})
}
