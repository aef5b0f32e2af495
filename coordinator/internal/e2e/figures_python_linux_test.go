package e2e_test

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// pythonSamples are the measurements of a benchmark in figures.py.
type pythonSamples struct {
	Grid, Dask, Ended []float64 // seconds
	Refusals          int
}

// BenchmarkFiguresPython measures the Python executor on two one-core agents, beside dask.distributed with two workers.
// BENCH_ROUNDS sets the number of comparisons.
func BenchmarkFiguresPython(b *testing.B) {
	f := &figures{}
	for _, c := range []struct{ name, what string }{
		{"trivial", "`map` of 10,000 trivial calls"},
		{"numeric", "`map` of 200 numpy calls of 0.5 s"},
		{"search", "`GridSearchCV` with 120 CPU-seconds of fits"},
	} {
		b.Run(c.name, func(b *testing.B) {
			s := startPythonBenchmark(b, c.name).samples()
			var ratios []float64
			for i := range s.Grid {
				ratios = append(ratios, s.Dask[i]/s.Grid[i])
			}
			f.add(c.what+": speed relative to Dask", "%.2f (%.2f to %.2f; Dask: %.1f s)",
				middle(ratios), slices.Min(ratios), slices.Max(ratios), middle(s.Dask))
		})
	}
	b.Run("latency", func(b *testing.B) {
		p := startPythonBenchmark(b, "latency")
		accepted := p.watchAcceptance("latency-")
		s := p.samples()
		for _, from := range []struct {
			what  string
			times []float64
		}{{"a unit's acceptance", accepted}, {"the end of a call", s.Ended}} {
			var delays []float64
			for i, completed := range s.Grid {
				delays = append(delays, completed-from.times[i])
			}
			f.add("from "+from.what+" to its future: median / p95", "%.2f s / %.2f s", middle(delays), percentile95(delays))
		}
	})
	b.Run("steady", func(b *testing.B) {
		p := startPythonBenchmark(b, "steady")
		s := p.samples()
		f.add("2,000 `submit` calls over ten minutes", "%d jobs, %d refusals", len(p.g.allJobs()), s.Refusals)
	})
	f.print()
}

func startPythonBenchmark(b *testing.B, name string) *pythonRun {
	b.Helper()
	needDisk(b)
	g := nativeGridOf(patientGrid(b, 30*time.Minute), 2)
	return g.startPython(filepath.Join(pythonScripts, "figures.py"), name, strconv.Itoa(benchRounds(b, rounds)))
}

func (p *pythonRun) samples() (s pythonSamples) {
	p.g.t.Helper()
	p.mustSucceed()
	if err := json.Unmarshal([]byte(p.stdout.String()), &s); err != nil {
		p.g.t.Fatalf("%v: %s", err, &p.stdout)
	}
	return s
}

// watchAcceptance asks all agents about a job every 10 ms. It returns the Unix times at which the first of them counted one
// accepted unit, two, and so on.
func (p *pythonRun) watchAcceptance(namePrefix string) (times []float64) {
	g := p.g
	g.t.Helper()
	var job pythonJob
	p.until("the job is submitted", func() bool {
		for _, job = range g.allJobs() {
			if strings.HasPrefix(job.Name, namePrefix) {
				return true
			}
		}
		return false
	})
	login, loginErr := g.login()
	id, idErr := jobs.ParseDigest(job.ID)
	if err := errors.Join(loginErr, idErr); err != nil {
		g.t.Fatal(err)
	}
	d := dialer(login)
	defer d.Close()
	request := &gridv1.SummaryRequest{Shard: records.ShardToProto(jobs.ShardID{Job: jobs.JobID(id)})}
	var stewards []gridv1.StewardClient
	for _, agent := range g.agents {
		conn, err := d.Conn(agent.addresses().Grid, jobs.KeyID{})
		if err != nil {
			g.t.Fatal(err)
		}
		stewards = append(stewards, gridv1.NewStewardClient(conn))
	}
	for ; len(times) < job.Units; time.Sleep(10 * time.Millisecond) {
		for _, steward := range stewards {
			reply, err := steward.Summary(g.ctx, request)
			if err != nil && jobs.KindOf(err) != jobs.NotFound {
				g.t.Fatal(err)
			}
			for uint64(len(times)) < reply.GetAccepted()+reply.GetSealed() {
				times = append(times, float64(time.Now().UnixMicro())/1e6)
			}
		}
	}
	return times
}

func percentile95(samples []float64) float64 {
	return slices.Sorted(slices.Values(samples))[len(samples)*95/100]
}
