package e2e_test

import (
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresIdleAfterMillion measures the resident memory of an agent that stewards a finished job of a million units.
func BenchmarkFiguresIdleAfterMillion(b *testing.B) {
	g := patientGrid(b, time.Hour, always)
	report := func(metric string) {
		b.ReportMetric(float64(g.memory(g.agents[0].cmd.Process.Pid, "Rss:"))/(1<<10), metric)
	}
	report("MiB-before")
	g.must("gridctl", "wait", g.submit(g.job("million", 1_000_000, 1, "")).String())
	report("MiB-finished")
	g.wait(4 * records.TrimEvery)
	report("MiB-idle")
}

// BenchmarkFiguresMillionResults measures the peak memory of gridctl results for a million units, and of an agent that restarts
// with them. A results folder takes several disk blocks for each unit, so its job has a million units only with BENCH_SCALE=4.
func BenchmarkFiguresMillionResults(b *testing.B) {
	const agentLimit, gridctlLimit = 120, 150
	needDisk(b)
	folderUnits := benchsize.Scale(b, 250_000, benchsize.Room{Memory: 1, Files: 4})
	g := patientGrid(b, time.Hour, always)
	agent := g.agents[0]
	report := func(metric string, mib, limit float64) {
		if b.ReportMetric(mib, metric+"-MiB"); mib > limit {
			b.Errorf("%s: %.0f MiB, expected at most %.0f", metric, mib, limit)
		}
	}
	reportAgent := func(metric string) { report(metric, float64(peakOf(agent.cmd.Process.Pid)), agentLimit) }
	reportResults := func(metric string, args ...string) {
		seconds, peak := g.timeGridctl(append([]string{"results"}, args...)...)
		b.ReportMetric(seconds, metric+"-s")
		report(metric, peak, gridctlLimit)
	}
	g.must("gridctl", "wait", g.submit(g.job("million", 1_000_000, 1, "")).String())
	b.ReportMetric(float64(peakOf(agent.cmd.Process.Pid)), "running-agent-MiB")
	agent.stop()
	agent.start()
	g.awaitEligible(1)
	g.wait(2 * records.TrimEvery)
	reportAgent("restarted-agent")
	reportResults("table", "million", "--table", "million.csv")
	reportAgent("serving-agent")
	g.must("gridctl", "wait", g.submit(g.job("folder", folderUnits, 1, "")).String())
	reportResults("folder", "folder", "-d", "results")
}
