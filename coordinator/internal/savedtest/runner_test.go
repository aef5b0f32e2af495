package savedtest

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// unitTimeout ends a unit that hangs, in real time.
const unitTimeout = 2 * time.Minute

// unitRun is one run of a unit.
type unitRun struct {
	args          string
	hasCheckpoint bool
}

// runner runs the agents' units in a real executor, one at a time and outside the bubble, where virtual time waits for them.
// It opens the gate at which the saved units wait; see testdata/saved_unit.c in package e2e.
type runner struct {
	pool     *executor.Pool
	openGate executor.File
	calls    chan func(context.Context)
	done     chan struct{}
	runs     []unitRun // only the calls use it
}

// newRunner must be called outside the bubble.
func newRunner(t *testing.T) *runner {
	t.Helper()
	const open = "open"
	dir := t.TempDir()
	r := &runner{
		pool:     executor.NewPool(executor.Options{Slots: 1, Cache: filepath.Join(dir, "cache")}),
		openGate: executor.File{Path: "gate", Source: filepath.Join(dir, "gate"), Size: int64(len(open)), Digest: jobs.DigestOf([]byte(open))},
		calls:    make(chan func(context.Context)),
		done:     make(chan struct{}),
	}
	must(t, os.WriteFile(r.openGate.Source, []byte(open), 0o600))
	go r.serve()
	t.Cleanup(func() {
		close(r.calls)
		r.pool.Close()
	})
	return r
}

func (r *runner) serve() {
	for call := range r.calls {
		ctx, cancel := context.WithTimeout(context.Background(), unitTimeout)
		call(ctx)
		cancel()
		r.done <- struct{}{}
	}
}

func (r *runner) outsideBubble(call func(context.Context)) {
	r.calls <- call
	<-r.done
}

func (r *runner) withOpenGate(saved *executor.Program) *executor.Program {
	p := *saved
	p.Inputs = slices.Clone(p.Inputs)
	for i, input := range p.Inputs {
		if input.Path == r.openGate.Path {
			p.Inputs[i] = r.openGate
		}
	}
	return &p
}

// Prepare implements the worker's Runner.
func (r *runner) Prepare(_ context.Context, p *executor.Program) (err error) {
	r.outsideBubble(func(ctx context.Context) { err = r.pool.Prepare(ctx, r.withOpenGate(p)) })
	return err
}

// Run implements the worker's Runner. It drops the unit's channel and callbacks, which work only inside the bubble.
func (r *runner) Run(_ context.Context, p *executor.Program, u *executor.Unit) (result executor.Result, err error) {
	u.Started()
	unit := *u
	unit.Started = nil
	unit.Now, unit.Save, unit.Lost, unit.Progress, unit.Used, unit.Frozen, unit.Output = nil, nil, nil, nil, nil, nil, nil
	r.outsideBubble(func(ctx context.Context) {
		r.runs = append(r.runs, unitRun{strings.Join(u.Args, " "), u.Resume != nil && len(u.Resume.Files) > 0})
		result, err = r.pool.Run(ctx, r.withOpenGate(p), &unit)
	})
	return result, err
}

// Allow implements the worker's Runner. Units take no virtual time, so there is nothing to freeze.
func (*runner) Allow(int) error { return nil }

func (r *runner) allRuns() (runs []unitRun) {
	r.outsideBubble(func(context.Context) { runs = slices.Clone(r.runs) })
	return runs
}
