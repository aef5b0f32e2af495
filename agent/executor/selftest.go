package executor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	selfTestTimeout = time.Minute
	selfTestMemory  = 256 << 20
	// selfTestRetry is how long a failed self-test is remembered. Its cause, such as a full disk, may pass.
	selfTestRetry = time.Minute
	// probePassed is the output of a probe that reached nothing.
	probePassed = "contained"
)

// ErrNoCgroup is wrapped in the error of CheckNative if sandboxes work, but do not get the cgroup that they need.
var ErrNoCgroup = errors.New("native programs need a delegated cgroup on a PC with an owner")

// selfTest is the cached result of the sandbox's self-test.
type selfTest struct {
	mu        sync.Mutex
	at        time.Time // zero: it has not run
	err       error
	contained bool // sandboxes get a cgroup
}

// CheckNative returns nil if native programs can run here, and otherwise an error that says what to change. It runs a
// probe in a real sandbox, which must fail to reach a file, sockets and the process of this program. With needCgroup,
// sandboxes must also get a cgroup, without which a hostile unit can evade freezing.
//
// The test takes a few hundredths of a second (two seconds on Windows) and does not wait for Allow.
// A success is remembered, a failure for a minute.
func (p *Pool) CheckNative(ctx context.Context, needCgroup bool) error {
	if _, err := sandbox.Attributes(); err != nil {
		return err
	}
	ctx, leave, err := p.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	t := &p.native.check
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at.IsZero() || t.err != nil && time.Since(t.at) >= selfTestRetry {
		contained, err := p.native.runProbe(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		t.at, t.contained, t.err = time.Now(), contained, err
	}
	if t.err != nil {
		return fmt.Errorf("the sandbox for native programs failed its self-test: %w", t.err)
	}
	if needCgroup && !t.contained {
		return fmt.Errorf("%w, but this agent yields by %s; run it as the systemd service", ErrNoCgroup, p.Yielding())
	}
	return nil
}

func (d *nativeDriver) runProbe(ctx context.Context) (contained bool, err error) {
	dir, err := d.pool.scratch.dir()
	if err != nil {
		return false, err
	}
	canaries, remove, err := sandbox.NewCanaries(dir)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	c, err := d.startProbeSandbox(ctx, &gridv1.ExecutorSandbox{Variables: sandbox.Variables(1, selfTestMemory)})
	if err != nil {
		return false, fmt.Errorf("%s; %s", strings.ReplaceAll(err.Error(), "\n", ": "), sandbox.Requirements)
	}
	defer c.end()
	r, err := d.run(ctx, c, ownUnit(markerProbe, canaries, selfTestTimeout))
	if err == nil && string(r.Outcome.Stdout) != probePassed {
		err = fmt.Errorf("%s (%v)", strings.TrimSpace(string(r.Outcome.Stderr)), r.Failure)
	}
	return c.tree.Contained(), err
}

// startProbeSandbox starts a sandbox that takes no slot and is never frozen.
func (d *nativeDriver) startProbeSandbox(ctx context.Context, setup *gridv1.ExecutorSandbox) (*process, error) {
	c, err := startProcess(d.pool.group, host.Low, childKind{sandbox: true, cores: 1})
	if err != nil {
		return nil, err
	}
	if err := d.load(ctx, c, &Program{Runtime: RuntimeNative, Memory: selfTestMemory}, setup); err != nil {
		c.end()
		return nil, err
	}
	return c, nil
}

// ownUnit returns a unit that runs this program in one of the roles of Main.
func ownUnit(role string, args []string, timeout time.Duration) *Unit {
	return &Unit{Args: append([]string{sandbox.Self}, args...), Env: []manifest.EnvVar{{Name: marker, Value: role}}, Timeout: timeout}
}

// probeMain is the main function of the probe.
func probeMain(canaries []string) (exitCode int) {
	reached, err := sandbox.Probe(canaries)
	if len(reached) > 0 {
		err = fmt.Errorf("a unit could reach %s; note that the state folder must not be under /usr or Program Files, "+
			"and that Windows needs its firewall to keep units off the network", strings.Join(reached, ", "))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, host.WithErrorCode(err))
		return 1
	}
	fmt.Print(probePassed)
	return 0
}
