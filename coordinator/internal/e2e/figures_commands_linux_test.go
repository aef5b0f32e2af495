package e2e_test

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"
)

// BenchmarkFiguresCommands compares native jobs on two one-core agents, from submit to results on disk, with xargs -P2.
func BenchmarkFiguresCommands(b *testing.B) {
	f := &figures{}
	b.Run("true", func(b *testing.B) { f.againstXargs(b, nativeGrid(b, 2), "true", 5000, "0.6") })
	b.Run("gzip", func(b *testing.B) {
		g := nativeGrid(b, 2)
		const line = "sh -c 'gzip -7 <sample | cksum'"
		writeSample(b, g, line, 300*time.Millisecond)
		f.againstXargs(b, g, line, 200, "0.95", "inputs: [sample]")
	})
	b.Run("numpy", f.numpy)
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
func (f *figures) againstXargs(b *testing.B, g *grid, line string, units int, reach string, more ...string) {
	const comparisons = 7
	var ratios []float64
	direct := []float64{timeXargs(b, g, line, units)}
	for round := range comparisons {
		job := g.nativeJob(fmt.Sprint("round", round), line, units, more...)
		onGrid := timed(func() { g.must("gridctl", "submit", job, "--wait") })
		direct = append(direct, timeXargs(b, g, line, units))
		ratios = append(ratios, (direct[round]+direct[round+1])/2/onGrid)
	}
	f.add(fmt.Sprintf("%d units of `%s`: speed relative to xargs", units, line), reach, "%.3f (%.2f to %.2f; xargs: %.1f s)",
		middle(ratios), slices.Min(ratios), slices.Max(ratios), middle(direct))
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
	f.add("Python with numpy, submit to results: first job / second", "20 s / 2 s", "%.1f s / %.1f s", first, second)
}
