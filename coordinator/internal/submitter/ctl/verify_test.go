package ctl_test

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/ctl"
	"idlegrid/jobs/testenv"
)

// TestVerifyScript runs a script on a grid of three agents. After "spoil", one of them prints a wrong result for every unit. "revoke"
// does what the last command's messages ask of the operator.
func TestVerifyScript(t *testing.T) {
	testenv.Slow(t)
	notShort(t)
	t.Parallel()
	faults := &spoiler{}
	grid := ctl.NewGridOf(t, 3, func(n int, pool *executor.Pool, o *agent.Options) {
		o.Runner = spoilingRunner{pool, faults, n == 0}
	})
	p := gridParams(t, grid, testscript.Params{Dir: filepath.Join("testdata", "verify")})
	p.Cmds["spoil"] = func(*testscript.TestScript, bool, []string) { faults.next.Store(&spoiling{done: make(chan struct{})}) }
	p.Cmds["files"] = func(ts *testscript.TestScript, _ bool, _ []string) { // enough to be packed
		for n := range 70 {
			writeFile(t, ts.MkAbs(fmt.Sprintf("data/%02d.txt", n)), fmt.Sprintln("file", n))
		}
	}
	p.Cmds["revoke"] = func(ts *testscript.TestScript, _ bool, _ []string) {
		command := regexp.MustCompile(`gridcoordinator revoke (\w+)`).FindStringSubmatch(ts.ReadFile("stdout"))
		if command == nil {
			ts.Fatalf("no command for the operator")
		}
		ts.Check(grid.Revoke(command[1]))
	}
	testscript.Run(t, p)
}

// spoiler makes one agent faulty. After each "spoil" the others wait for its next result, so that it has a part in the next job.
type spoiler struct{ next atomic.Pointer[spoiling] }

type spoiling struct {
	once sync.Once
	done chan struct{}
}

type spoilingRunner struct {
	*executor.Pool
	*spoiler
	faulty bool
}

func (r spoilingRunner) Run(ctx context.Context, p *executor.Program, u *executor.Unit) (executor.Result, error) {
	result, err := r.Pool.Run(ctx, p, u)
	next := r.next.Load()
	if next == nil {
		return result, err
	}
	if r.faulty {
		result.Outcome.Stdout = []byte("wrong\n")
		next.once.Do(func() { close(next.done) })
	}
	select {
	case <-next.done:
		return result, err
	case <-ctx.Done():
		return executor.Result{}, context.Cause(ctx)
	}
}
