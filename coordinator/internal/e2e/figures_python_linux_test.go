package e2e_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// pythonSamples are the seconds that a benchmark of figures.py has measured.
type pythonSamples struct{ Grid, Dask []float64 }

// BenchmarkFiguresPython measures the Python executor on two one-core agents, beside dask.distributed with two workers.
// BENCH_ROUNDS sets the number of comparisons.
func BenchmarkFiguresPython(b *testing.B) {
	f := &figures{}
	for _, c := range []struct{ name, what, reach string }{
		{"trivial", "`map` of 10,000 trivial calls", "above 1"},
		{"numeric", "`map` of 200 numpy calls of 0.5 s", "0.9"},
		{"search", "`GridSearchCV` with 120 CPU-seconds of fits", "0.85"},
	} {
		b.Run(c.name, func(b *testing.B) {
			s, _ := measurePython(b, c.name)
			var ratios []float64
			for i := range s.Grid {
				ratios = append(ratios, s.Dask[i]/s.Grid[i])
			}
			f.add(c.what+": speed relative to Dask", c.reach, "%.2f (%.2f to %.2f; Dask: %.1f s)",
				middle(ratios), slices.Min(ratios), slices.Max(ratios), middle(s.Dask))
		})
	}
	b.Run("latency", func(b *testing.B) {
		s, _ := measurePython(b, "latency")
		f.add("from the end of a call to its future: median / p95", "0.5 s", "%.2f s / %.2f s", middle(s.Grid), percentile95(s.Grid))
	})
	b.Run("steady", func(b *testing.B) {
		s, p := measurePython(b, "steady")
		f.add("2,000 `submit` calls over ten minutes", "no refusal", "%d jobs, %d messages about waiting; p95 until a result: %.1f s",
			len(p.g.allJobs()), strings.Count(p.stderr.String(), "waiting:"), percentile95(s.Grid))
	})
	f.print()
}

func measurePython(b *testing.B, name string) (s pythonSamples, p *pythonRun) {
	b.Helper()
	needDisk(b)
	g := nativeGridOf(patientGrid(b, 30*time.Minute), 2)
	p = g.startPython(filepath.Join(pythonScripts, "figures.py"), name, strconv.Itoa(benchRounds(b, rounds)))
	p.mustSucceed()
	if err := json.Unmarshal([]byte(p.stdout.String()), &s); err != nil {
		b.Fatalf("%v: %s", err, &p.stdout)
	}
	return s, p
}

func percentile95(samples []float64) float64 {
	return slices.Sorted(slices.Values(samples))[len(samples)*95/100]
}
