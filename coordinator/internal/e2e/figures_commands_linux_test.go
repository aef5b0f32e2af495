package e2e_test

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresCommands compares native jobs on two one-core agents, from submit to results on disk, with xargs -P2.
// It takes the same environment variables as BenchmarkFiguresFiles.
func BenchmarkFiguresCommands(b *testing.B) {
	f := &figures{}
	need := benchsize.Room{Memory: 0.2, Files: 0.1}
	b.Run("true", func(b *testing.B) { f.againstXargs(b, nativeGrid(b, 2), "true", benchsize.Scale(b, 3000, need)) })
	b.Run("gzip", func(b *testing.B) {
		g := nativeGrid(b, 2)
		const line = "sh -c 'gzip -7 <sample | cksum'"
		writeSample(b, g, line, 300*time.Millisecond)
		f.againstXargs(b, g, line, benchsize.Scale(b, 200, need), "inputs: [sample]")
	})
	b.Run("sequence", f.jobSequence)
	b.Run("numpy", f.numpy)
	b.Run("packages", f.secondPythonJob)
	f.print()
}

// writeSample writes the file "sample" with the size at which a command takes the given time on this machine.
func writeSample(b *testing.B, g *grid, line string, unit time.Duration) {
	const runs = 10
	size := 2_000_000
	for round := 0; ; round++ {
		command(b, exec.Command("sh", "-c", `head -c "$0" "$1" >"$2"`, fmt.Sprint(size), program("gridctl"), g.path("sample")))
		if round == 2 {
			return
		}
		size = int(float64(size) * unit.Seconds() / (timeXargs(b, g, line, runs) / (runs / 2)))
	}
}

func timeXargs(b *testing.B, g *grid, line string, runs int) float64 {
	xargs := exec.Command("sh", "-c", fmt.Sprintf("seq %d | xargs -n1 -P2 %s >xargs.out", runs, line))
	xargs.Dir = g.dir
	return timed(func() { command(b, xargs) })
}

func timed(do func()) float64 {
	began := time.Now()
	do()
	return time.Since(began).Seconds()
}

// againstXargs compares each job with the mean of the xargs runs before and after it, because a machine's speed drifts.
func (f *figures) againstXargs(b *testing.B, g *grid, line string, units int, more ...string) {
	var runs []jobUsage
	direct := []float64{timeXargs(b, g, line, units)}
	for round := range benchRounds(b, 7) {
		runs = append(runs, g.measureJob(g.nativeJob(fmt.Sprint("round", round), line, units, more...)))
		direct = append(direct, timeXargs(b, g, line, units))
	}
	f.addComparison(fmt.Sprintf("%d units of `%s`", units, line), direct, runs)
}

// jobSequence runs one-unit jobs one after another, each with a new gridctl, and shows whether earlier jobs slow later ones. It
// seals each job, because a submitter may have only 100 live jobs by default.
func (f *figures) jobSequence(b *testing.B) {
	count := benchsize.Scale(b, 300, benchsize.Room{Memory: 0.2, Files: 0.1})
	g := nativeGridOf(patientGrid(b, 4*time.Hour), 2)
	var runs []jobUsage
	var seconds []float64
	for n := range count {
		run := g.measureJob(g.nativeJob(fmt.Sprint("job", n), fmt.Sprint("echo ", n), 1), "--seal")
		runs, seconds = append(runs, run), append(seconds, run.seconds)
	}
	slowest := slices.Max(seconds)
	f.add(fmt.Sprintf("%d one-unit jobs in a row: the slowest, from submit to results", count), "%.2f s (job %d)",
		slowest, slices.Index(seconds, slowest)+1)
	const parts = 6
	size := (count + parts - 1) / parts
	byPart := func(value func(jobUsage) float64) (medians []float64) {
		for part := range slices.Chunk(runs, size) {
			medians = append(medians, medianOf(part, value))
		}
		return medians
	}
	each := fmt.Sprintf("The same, median of each %d jobs: ", size)
	f.add(each+"seconds", "%.3f", byPart(func(u jobUsage) float64 { return u.seconds }))
	f.add(each+"CPU-seconds of gridctl", "%.3f", byPart(func(u jobUsage) float64 { return u.processes[0].cpu }))
	f.add(each+"CPU-seconds of all processes", "%.3f", byPart(jobUsage.totalCPU))
}

func (f *figures) numpy(b *testing.B) {
	needMicromamba(b)
	g := nativeGrid(b, 2)
	job := func(name string) string {
		return g.nativeJob(name, "python -c 'import numpy'", 2, "packages: [python=3.12, numpy]")
	}
	g.must("gridctl", "run", job("download"), "--unit", "0")
	first := timed(func() { g.must("gridctl", "submit", job("first"), "--wait") })
	second := timed(func() { g.must("gridctl", "submit", job("second"), "--wait") })
	f.add("Python with numpy, submit to results: first job / second", "%.1f s / %.1f s", first, second)
}

// secondPythonJob measures one-unit jobs whose large environment is already installed on both agents.
func (f *figures) secondPythonJob(b *testing.B) {
	needMicromamba(b)
	g := nativeGridOf(patientGrid(b, time.Hour), 2)
	const packages = "packages: [python=3.12, numpy, scipy, pandas, matplotlib-base, scikit-learn]"
	for installed := 0; installed < len(g.agents); {
		g.must("gridctl", "submit", g.nativeJob("install", "python -c 'import time; time.sleep(1)'", 8, packages), "--wait", "-d", b.TempDir())
		installed = 0
		for _, a := range g.agents {
			if _, ok := a.logged("installed packages"); ok {
				installed++
			}
		}
	}
	var runs []jobUsage
	for round := range benchRounds(b, 7) {
		runs = append(runs, g.measureJob(g.nativeJob(fmt.Sprint("round", round), "python -c pass", 1, packages)))
	}
	f.add("A second one-unit Python job, SciPy, pandas, Matplotlib and scikit-learn installed: CPU time of all processes / elapsed",
		"%.2f s / %.2f s", medianOf(runs, jobUsage.totalCPU), medianOf(runs, func(u jobUsage) float64 { return u.seconds }))
	f.addUsage(runs)
}
