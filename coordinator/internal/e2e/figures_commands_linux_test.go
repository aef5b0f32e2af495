package e2e_test

import (
	"fmt"
	"os/exec"
	"testing"
	"time"
)

// BenchmarkFiguresCommands compares native jobs on two one-core agents, from submit to results on disk, with xargs -P2.
func BenchmarkFiguresCommands(b *testing.B) {
	f := &figures{}
	b.Run("true", func(b *testing.B) { f.againstXargs(b, nativeGrid(b, 2), "true", 5000, "0.6") })
	b.Run("gzip", func(b *testing.B) {
		g := nativeGrid(b, 2)
		command(b, exec.Command("sh", "-c", `head -c 4000000 "$0" >"$1"`, program("gridctl"), g.path("sample")))
		f.againstXargs(b, g, "sh -c 'gzip -7 <sample | cksum'", 200, "0.95", "inputs: [sample]")
	})
	b.Run("numpy", f.numpy)
	f.print()
}

func timed(do func()) float64 {
	began := time.Now()
	do()
	return time.Since(began).Seconds()
}

func (f *figures) againstXargs(b *testing.B, g *grid, line string, units int, reach string, more ...string) {
	var ratios, direct []float64
	for round := range rounds {
		xargs := exec.Command("sh", "-c", fmt.Sprintf("seq %d | xargs -n1 -P2 %s >xargs.out", units, line))
		xargs.Dir = g.dir
		job := g.nativeJob(fmt.Sprint("round", round), line, units, more...)
		direct = append(direct, timed(func() { command(b, xargs) }))
		ratios = append(ratios, direct[round]/timed(func() { g.must("gridctl", "submit", job, "--wait") }))
	}
	f.add(fmt.Sprintf("%d units of `%s`: speed relative to xargs", units, line), reach, "%.2f (xargs: %.1f s)", middle(ratios), middle(direct))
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
