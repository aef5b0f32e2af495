package e2e_test

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresConfidential compares jobs with and without a group on the same two one-core agents, from submit to results on
// disk. BENCH_ROUNDS sets the number of comparisons, and BENCH_SCALE multiplies the number of large files.
func BenchmarkFiguresConfidential(b *testing.B) {
	f := &figures{}
	large := benchsize.Scale(b, 20, benchsize.Room{Memory: 0.5, Files: 6})
	const filter = "command: [sh, -c, 'gzip %s <$0 >out.gz', '${file}']\nunits: {files: data/*}\n"
	for _, job := range []struct {
		name, what, keys string
		files            int
		size             int64
	}{
		{"compute", "40 runs of `gzip -9` on one shared file of 20 MB", "command: [sh, -c, 'gzip -9 <data/000000.txt | wc -c']\ninputs: [data]\nunits: 40\n", 1, 20_000_000},
		{"short", "3,000 runs of `true`", "command: ['true']\nunits: 3000\n", 0, 0},
		{"small", "1,000 files of 0.2 MB through `gzip`", fmt.Sprintf(filter, ""), 1000, 200_000},
		{"large", fmt.Sprint(large, " files of 20 MB through `gzip -1`"), fmt.Sprintf(filter, "-1"), large, 20_000_000},
	} {
		var ratios, seconds []float64
		b.Run(job.name, func(b *testing.B) {
			needDisk(b)
			for round := range benchRounds(b, rounds) {
				b.Run(fmt.Sprint("round", round), func(b *testing.B) {
					ordinary, confidential := compareWithGroup(b, job.keys, job.files, job.size, round%2 == 1)
					ratios, seconds = append(ratios, ordinary/confidential), append(seconds, ordinary)
				})
			}
		})
		if len(ratios) > 0 {
			f.add(job.what+": speed with a group relative to without", "%.2f (%.2f to %.2f; without: %.1f s)",
				middle(ratios), slices.Min(ratios), slices.Max(ratios), middle(seconds))
		}
	}
	f.print()
}

// compareWithGroup returns the seconds that a job takes in each form on a new grid. Each run has new file contents.
func compareWithGroup(b *testing.B, keys string, files int, size int64, confidentialFirst bool) (ordinary, confidential float64) {
	g := nativeGridOf(patientGrid(b, patience), 2)
	g.as(operator, func() {
		g.must("gridctl", "login", g.token("--role", "operator"))
		g.must("gridctl", "group", "add", "finance", g.agents[0].addresses().ID, g.agents[1].addresses().ID, "--submitter", alice)
	})
	g.must("gridctl", "submit", g.nativeJob("warm", "true", 2), "--wait")
	measure := func(name, group string) float64 {
		if err := os.RemoveAll(g.path("data")); err != nil {
			b.Fatal(err)
		}
		writeRandomText(b, g, files, size)
		g.put(g.path(name+".yaml"), "name: "+name+"\n"+group+keys)
		return g.measureJob(name + ".yaml").seconds
	}
	if confidentialFirst {
		confidential = measure("confidential", "group: finance\n")
		return measure("ordinary", ""), confidential
	}
	return measure("ordinary", ""), measure("confidential", "group: finance\n")
}
