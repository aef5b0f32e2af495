package e2e_test

import (
	"testing"
	"time"

	"idlegrid/agent/peer/records"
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
