package executor

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// trialGrace is the time that a sandbox gets to set up a trial run and to end it, before it is killed.
const trialGrace = 3 * time.Second

var (
	errTrialStopped = errors.New("the agent is pausing, suspending or stopping its units")
	errSandboxEnded = errors.New("the sandbox ended with the unit")
)

// needsTrial reports whether a run with this result is followed by a trial run.
func (u *Unit) needsTrial(r *Result) bool {
	isRetried := r.Killed || r.Failure.Failed() && u.RetriedOnFailure
	return u.Observe && runtime.GOOS == "linux" && !isRetried
}

// observe returns the encoded jobs.Observation of the unit that a sandbox has just finished. It may return one with an error too.
func (p *process) observe(ctx context.Context, u *Unit, finished *gridv1.ExecutorRun) (string, error) {
	encoded, err := p.runTrial(ctx, u, finished, nil)
	seen, _ := jobs.DecodeObservation(encoded) // An invalid one is empty.
	if len(seen.Rewritten) == 0 {
		return encoded, err
	}
	second, err := p.runTrial(ctx, u, finished, seen.Rewritten)
	if confirmed, ok := jobs.DecodeObservation(second); ok { // Otherwise a false warning is better than a lost file.
		seen.Rewritten = confirmed.Rewritten
	}
	return seen.Encode(), err
}

// runTrial repeats a finished unit from its beginning, and returns the encoded jobs.Observation. Observing slows a program down and can
// make its system calls fail, so nothing else of this run is used. Its CPU time counts as overhead.
func (p *process) runTrial(ctx context.Context, u *Unit, finished *gridv1.ExecutorRun, earlierResults []string) (string, error) {
	if !p.usable() {
		return "", errSandboxEnded
	}
	if !p.beginTrial() {
		return "", errTrialStopped
	}
	defer p.endTrial()
	limit := cmp.Or(max(u.TrialCPU, 0), jobs.TrialCPU)
	request := &gridv1.ExecutorRun{
		Args: finished.GetArgs(), Env: finished.GetEnv(), Inputs: finished.GetInputs(), Stdin: finished.GetStdin(),
		ObserveUs: uint64(limit.Microseconds()), EarlierResults: earlierResults,
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		select {
		case <-u.Now: // The machine is about to sleep or shut down, and the unit's result is not stored yet.
			cancel(errTrialStopped)
		case <-ctx.Done():
		}
	})
	defer p.limited(ctx, limit+jobs.TrialWait+trialGrace)()

	done, err := p.exchange(request, new(receiver))
	if err != nil {
		p.kill(err)
		return "", p.reason()
	}
	p.besides.Add(int64(p.unchargedCPU(micros(done.GetCpuUs()))))
	if done.GetSpent() {
		p.kill(errEnded)
	}
	if f := failureOf(done.GetFailure()); f.Failed() && done.GetObservation() == "" {
		return "", errors.New(f.Text)
	}
	return child.Text(done.GetObservation()), nil
}

// beginTrial has freeze kill the child until endTrial. It reports false if the child is already frozen.
func (p *process) beginTrial() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inTrial = !p.isFrozenNow()
	return p.inTrial
}

func (p *process) endTrial() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inTrial = false
}
