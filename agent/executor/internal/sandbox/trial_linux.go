package sandbox

import (
	"errors"
	"fmt"
	"os"
	"time"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// trialInterval is the time between two checks of a trial run's limits. It is short, because a program may use many cores.
const trialInterval = 25 * time.Millisecond

// trial is an observed repetition of the sandbox's previous unit.
type trial struct {
	*observer
	earlier   *earlierResults // or nil; the observer's own field is not safe to read while it runs
	started   time.Time
	checked   time.Time
	cpuBefore time.Duration
}

// startTrial starts the command under an observer.
func (e *execution) startTrial() error {
	var earlier *earlierResults
	if names := e.request.GetEarlierResults(); len(names) > 0 {
		earlier = newEarlierResults(names)
	}
	o, err := newObserver(earlier)
	if err != nil {
		e.fail(exitFailure(fmt.Errorf("cannot install the seccomp listener: %w", err)))
		return nil
	}
	e.trial = &trial{observer: o, earlier: earlier, started: time.Now(), checked: time.Now(), cpuBefore: host.TreeCPU(os.Getpid())}
	return o.fork(e.start)
}

// checkTrial ends a trial run that has reached its limits, or has shown how the unit treats its earlier results. The observer's
// CPU time counts too.
func (e *execution) checkTrial() {
	t := e.trial
	if t == nil || time.Since(t.checked) < trialInterval {
		return
	}
	t.checked = time.Now()
	if t.earlier != nil && t.earlier.undecided.Load() == 0 {
		e.fail(exitFailure(errors.New("the trial run is no longer needed")))
	}
	limit := time.Duration(e.request.GetObserveUs()) * time.Microsecond
	if time.Since(t.started) >= limit+jobs.TrialWait || host.TreeCPU(os.Getpid())-t.cpuBefore >= limit {
		e.fail(failure(gridv1.FailureKind_FAILURE_KIND_TIMEOUT, "the trial run has reached its time limit"))
	}
}

// finishTrial reports the observation. It is complete only if the trial run has ended as the unit did. No process of it may be alive.
func (e *execution) finishTrial(failed bool) {
	if e.trial == nil {
		return
	}
	e.trial.close()
	if earlier := e.trial.earlier; earlier != nil {
		isCutShort := e.done.GetFailure().GetKind() == gridv1.FailureKind_FAILURE_KIND_TIMEOUT
		e.done.Observation = jobs.Observation{Rewritten: earlier.usedOrSkipped(isCutShort)}.Encode()
		return
	}
	seen := e.trial.observation()
	seen.Partial = seen.Partial || failed || e.done.GetFailure() != nil || e.ending() != e.previousEnding
	e.done.Observation = seen.Encode()
}
