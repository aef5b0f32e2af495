package local

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// flakyPool fails each unit as often as its entry says.
type flakyPool map[string]int

func (flakyPool) Prepare(context.Context, *executor.Program) error { return nil }

func (p flakyPool) Run(_ context.Context, _ *executor.Program, u *executor.Unit) (r executor.Result, _ error) {
	if p[u.Args[0]]--; p[u.Args[0]] >= 0 {
		r.Failure = jobs.Failure{Kind: jobs.FailureTrap}
	}
	return r, nil
}

func TestRunReportsOnlyTheLastAttemptOfTheWantedUnits(t *testing.T) {
	dir := t.TempDir()
	text := "name: j\nprogram: p\nargs: ['${unit}']\nretries: 1\nunits: {count: 4}\n"
	if err := os.WriteFile(filepath.Join(dir, "p"), []byte(jobfiletest.Module("")), 0o600); err != nil {
		t.Fatal(err)
	}
	spec, err := jobfiletest.Read(text, dir)
	if err != nil {
		t.Fatal(err)
	}
	build, p, err := Build(spec)
	if err != nil {
		t.Fatal(err)
	}
	job, err := Stage(t.Context(), build, p)
	if err != nil {
		t.Fatal(err)
	}
	type ending struct {
		status  ledger.Status
		attempt uint32
	}
	got := map[uint64]ending{}
	err = job.Run(t.Context(), flakyPool{"2": 1, "3": 2}, []uint64{1, 2, 3}, 1, func(unit uint64, r *results.Result) error {
		got[unit] = ending{r.Status, r.Attempt}
		return nil
	})
	if want := map[uint64]ending{1: {ledger.Accepted, 0}, 2: {ledger.Accepted, 1}, 3: {ledger.Failed, 1}}; err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

// checkpointingPool saves a checkpoint in each run, until the interval is long enough for the unit.
type checkpointingPool struct{ results.Pool }

func (checkpointingPool) Run(ctx context.Context, _ *executor.Program, u *executor.Unit) (executor.Result, error) {
	if u.Interval < 4*time.Second {
		u.Save(executor.Checkpoint{CPU: u.Interval})
	}
	return executor.Result{}, ctx.Err()
}

func TestInterruptingDoublesTheIntervalUntilTheUnitEnds(t *testing.T) {
	pool := &Interrupting{Pool: checkpointingPool{}, After: time.Second}
	if r, err := pool.Run(t.Context(), nil, &executor.Unit{}); err != nil || pool.Stops != 2 || r.Times.CPU != 2*time.Second {
		t.Errorf("%d stops and %s of CPU time from the last checkpoint: %v", pool.Stops, r.Times.CPU, err)
	}
}
