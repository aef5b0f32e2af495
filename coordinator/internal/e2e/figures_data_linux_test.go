package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// BenchmarkFiguresData measures downloads, and the refusal of a job that is too large, with real processes.
func BenchmarkFiguresData(b *testing.B) {
	needDisk(b)
	b.Run("refusal", benchmarkRefusal)
	b.Run("table", benchmarkTable)
	b.Run("6x50MiB", func(b *testing.B) { benchmarkDownload(b, 6, 50, 20) })
	b.Run("2x500MiB", func(b *testing.B) { benchmarkDownload(b, 2, 500, 20) })
	b.Run("70x50MiB", func(b *testing.B) { benchmarkDownload(b, 70, 50, 1) })
}

// timeGridctl returns the wall time of a command in seconds, and its peak memory in MiB.
func (g *grid) timeGridctl(args ...string) (seconds, peak float64) {
	g.t.Helper()
	cmd := exec.CommandContext(g.ctx, g.program("gridctl"), append(args, "--config", g.path(g.submitter))...)
	cmd.Dir = g.dir
	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		g.t.Fatalf("gridctl %v: %v\n%s", args, err, out)
	}
	return time.Since(start).Seconds(), float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024
}

func (g *grid) writeData(name string, data []byte) {
	g.t.Helper()
	if err := os.WriteFile(g.path(name), data, 0o600); err != nil {
		g.t.Fatal(err)
	}
}

// writeNoopJob writes data.yaml, a job whose units only print their number.
func (g *grid) writeNoopJob(keys string) {
	g.writeData("noop.wasm", counter(1))
	g.writeData("data.yaml", []byte("name: data\nprogram: noop.wasm\nargs: ['${unit}', none]\n"+keys))
}

func benchmarkRefusal(b *testing.B) {
	g := benchGrid(b, 0)
	for n := range 11 {
		name := fmt.Sprint(n, ".in")
		g.writeData(name, []byte(name))
		if err := os.Truncate(g.path(name), 1<<30); err != nil {
			b.Fatal(err)
		}
	}
	g.writeNoopJob("units: 1\ninputs: ['*.in']")
	for b.Loop() {
		g.exits(1, "gridctl", "submit", "data.yaml").says(b, "this grid admits at most 10240")
	}
}

func benchmarkTable(b *testing.B) {
	g := benchGrid(b, 2, "--cores", "1")
	g.writeNoopJob("units: 200000")
	g.must("gridctl", "submit", "data.yaml")
	run, _ := g.timeGridctl("wait", "data")
	table, peak := g.timeGridctl("results", "data", "--table", "data.csv")
	concat, _ := g.timeGridctl("results", "data", "--concat")
	b.ReportMetric(run, "run-s")
	b.ReportMetric(table/run, "table/run")
	b.ReportMetric(concat/run, "concat/run")
	b.ReportMetric(peak, "table-MiB")
}

// benchmarkDownload waits for native units with large results on three agents, then verifies the folder.
func benchmarkDownload(b *testing.B, units, mib, diskGiB int) {
	g := benchGrid(b, 3, "--cores", "1", "--native", "--disk-gib", strconv.Itoa(diskGiB))
	g.writeData("data.yaml", fmt.Appendf(nil, "name: data\nunits: %d\nmemory: 1GiB\ncommand: [sh, -c, 'yes $GRID_UNIT | head -c %dM > result']", units, mib))
	seconds, fetching := g.timeGridctl("submit", "data.yaml", "--wait", "--timeout", "8m")
	_, verifying := g.timeGridctl("results", "data")
	b.ReportMetric(seconds, "job-s")
	b.ReportMetric(max(fetching, verifying), "gridctl-MiB")
	peak := 0
	for _, a := range g.agents {
		peak = max(peak, peakOf(a.cmd.Process.Pid))
	}
	b.ReportMetric(float64(peak), "agent-MiB")
}
