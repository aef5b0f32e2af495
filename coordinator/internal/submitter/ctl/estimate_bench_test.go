package ctl

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

// BenchmarkEstimateAccuracy reports estimated CPU-hours as a ratio of those of all units. First run make examples examples-c.
func BenchmarkEstimateAccuracy(b *testing.B) {
	for _, c := range []struct{ example, flags, job string }{
		{"mandelbrot", "job.yaml", ""},
		// These two are reduced so that all units can be run, and get only the minimal sample.
		{"tour", "--time 0 -f -", `{name: t, program: tour.wasm, args: [solve, --seed, "${unit}", --kicks, 3000], inputs: [airports.csv], units: 20}`},
		{"queens", "--time 0 -f -", `{name: q, program: queens.wasm, args: [count, 15, "${unit}"], units: 8}`},
	} {
		b.Run(c.example, func(b *testing.B) {
			b.Chdir("../../../../jobs/examples/" + c.example)
			run := func(flags string) (v struct {
				CPUHours float64 `json:"cpu_hours"`
				Sampled  uint64  `json:"sampled_units"`
			},
			) {
				var stdout, stderr bytes.Buffer
				args := append([]string{"estimate", "-o", "json", "--config", b.TempDir()}, strings.Fields(flags)...)
				if Main(args, strings.NewReader(c.job), &stdout, &stderr) != 0 || json.Unmarshal(stdout.Bytes(), &v) != nil || v.CPUHours == 0 || v.Sampled == 0 {
					b.Fatal(stderr.String())
				}
				return v
			}
			for b.Loop() {
				sample, all := run(c.flags), run(c.flags+" --samples 1000000")
				b.ReportMetric(sample.CPUHours/all.CPUHours, "estimated/actual")
				b.ReportMetric(float64(sample.Sampled), "sampled-units")
			}
		})
	}
}
