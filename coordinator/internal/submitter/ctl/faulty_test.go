package ctl_test

import (
	"context"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/ctl"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestFaultyAgentScript runs a script on a grid of two agents. On one, every unit fails. The other takes only as many steps as
// the script grants with "allow N"; a step is the preparation of a program or the run of a unit.
func TestFaultyAgentScript(t *testing.T) {
	testenv.Slow(t)
	notShort(t)
	t.Parallel()
	steps := make(chan struct{}, 1000)
	grid := ctl.NewGridWith(t, func(n int, pool *executor.Pool, o *agent.Options) {
		if o.Runner = (brokenRunner{pool}); n > 0 {
			o.Runner = steppedRunner{pool, steps}
		}
	})
	p := gridParams(t, grid, testscript.Params{Dir: filepath.Join("testdata", "faulty")})
	p.Cmds["allow"] = func(ts *testscript.TestScript, _ bool, args []string) {
		n, err := strconv.Atoi(args[0])
		ts.Check(err)
		for range n {
			steps <- struct{}{}
		}
	}
	testscript.Run(t, p)
}

type brokenRunner struct{ *executor.Pool }

func (r brokenRunner) Run(ctx context.Context, p *executor.Program, u *executor.Unit) (executor.Result, error) {
	result, err := r.Pool.Run(ctx, p, u)
	result.Failure = jobs.Failure{Kind: jobs.FailureTrap, Text: "bad \x1b[2J memory"}
	return result, err
}

type steppedRunner struct {
	*executor.Pool
	steps <-chan struct{}
}

func (r steppedRunner) step(ctx context.Context) error {
	select {
	case <-r.steps:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (r steppedRunner) Prepare(ctx context.Context, p *executor.Program) error {
	if err := r.step(ctx); err != nil {
		return err
	}
	return r.Pool.Prepare(ctx, p)
}

func (r steppedRunner) Run(ctx context.Context, p *executor.Program, u *executor.Unit) (executor.Result, error) {
	if err := r.step(ctx); err != nil {
		return executor.Result{}, err
	}
	return r.Pool.Run(ctx, p, u)
}
