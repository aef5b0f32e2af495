package stage_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

func TestMain(m *testing.M) {
	executor.Main()
	os.Exit(m.Run())
}

// BenchmarkTrialRuns reports the CPU time that trial runs add to a job, and the job's time relative to one without them. The
// two jobs run their units in turns, each in a pool of its own.
func BenchmarkTrialRuns(b *testing.B) {
	const busy = `[sh, -c, 'for i in 1 2 3 4; do timeout 5 sh -c "while [ ! -e stop ]; do :; done" & done; wait']`
	for _, job := range []struct{ name, yaml string }{
		{"true", "units: 3000\ncommand: 'true'"},
		{"pandas", "units: 40\ncommand: [/usr/bin/python3, -c, import pandas]"},
		{"longest", "units: 4\ncores: 4\ncommand: " + busy + "\ncombine: {command: " + busy + "}"},
	} {
		b.Run(job.name, func(b *testing.B) {
			with, without := newTimedJob(b, job.yaml, true), newTimedJob(b, job.yaml, false)
			for b.Loop() {
				for n := range with.Plan.Manifest.Units {
					with.runUnit(b, n)
					without.runUnit(b, n)
				}
				with.combine(b)
				without.combine(b)
			}
			b.ReportMetric((with.pool.Overhead()-without.pool.Overhead()).Seconds()/float64(b.N), "extra-CPU-s/job")
			b.ReportMetric(float64(with.elapsed)/float64(without.elapsed), "time-ratio")
		})
	}
}

type timedJob struct {
	*stage.Job
	pool    *executor.Pool
	elapsed time.Duration
}

func fetchNothing(context.Context, jobs.Blob) (string, error) { return "", os.ErrNotExist }

func newTimedJob(b *testing.B, yaml string, hasTrials bool) *timedJob {
	spec, err := manifest.Options{}.Read(strings.NewReader("name: j\n"+yaml), "job.yaml", b.TempDir())
	must(b, err)
	spec.Job.Unobserved = !hasTrials
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	must(b, err)
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	must(b, err)
	job, err := stage.Load(b.Context(), nil, p, fetchNothing)
	must(b, err)
	pool := executor.NewPool(executor.Options{Slots: 4, Scratch: b.TempDir()})
	b.Cleanup(pool.Close)
	return &timedJob{Job: job, pool: pool}
}

func (j *timedJob) runUnit(b *testing.B, n uint64) {
	u, err := j.Unit(b.Context(), n, nil)
	must(b, err)
	j.run(b, j.Program, u)
}

func (j *timedJob) combine(b *testing.B) {
	if j.Plan.Manifest.Combine != nil {
		program, u, err := stage.Combine(b.Context(), nil, j.Plan, fetchNothing)
		must(b, err)
		j.run(b, program, u)
	}
}

func (j *timedJob) run(b *testing.B, program *executor.Program, u *executor.Unit) {
	start := time.Now()
	r, err := j.pool.Run(b.Context(), program, u)
	j.elapsed += time.Since(start)
	if err != nil || r.Failure.Failed() || u.Observe != (r.Observation != "") {
		b.Fatalf("%+v, %v", r, err)
	}
}
