package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	// maxKills is how often in a row the system may kill a unit's executor, or a program's compiler, before that counts as a
	// crash. On a PC the executor is the first to go when any program needs memory, but the unit may also be the cause.
	maxKills = 3
	// maxInputNames bounds the names of inputs in a failure message, in bytes.
	maxInputNames = 512
)

var errKilled = errors.New("the system killed the unit's executor, probably for lack of memory")

// slotEnded applies the results of a slot's units. cancelled tells whether the slot was told to stop.
func (w *Worker) slotEnded(sl *slot, results []result, cancelled bool, now time.Time) {
	s := sl.shard
	w.slots = slices.DeleteFunc(w.slots, func(other *slot) bool { return other == sl })
	s.leases.End(sl.Run)
	w.jobs.runEnded(sl.express, now)
	if w.preempts(s) {
		w.resumePaused(now)
	}
	if sl.saver != nil {
		sl.saver.Close()
	}
	for i := range results {
		r := &results[i]
		w.charge(s.job, r.Times, now)
		if r.Killed && s.job.countKill(r.unit.Number, sl.saver) < maxKills {
			r.err = errKilled
		}
		w.learnMemory(sl, r)
		w.reportKeptAndCopied(sl, r)
		if r.err != nil {
			w.unitInterrupted(sl, r, cancelled, now)
			continue
		}
		if !r.Failure.Failed() && !sl.batched {
			sl.Succeeded()
		}
		// Quick failures would get this agent far too many units once their cause is repaired.
		if !r.Failure.Failed() || !s.failuresAreUrgent() && !ledger.IsStopped(r.Failure) {
			s.job.program.measure(r.staging + r.Times.Wall)
		}
		w.finishUnit(s, sl.saver, r, now)
	}
}

// countKill returns how often in a row a unit's executor was killed without a checkpoint in between.
func (j *job) countKill(unit uint64, saver *checkpoints.Saver) int {
	if j.kills == nil {
		j.kills = map[uint64]int{}
	}
	if saver.Status().CPU > 0 {
		j.kills[unit] = 0
	}
	j.kills[unit]++
	return j.kills[unit]
}

// unitInterrupted handles a run without a result.
func (w *Worker) unitInterrupted(sl *slot, r *result, cancelled bool, now time.Time) {
	s, bundle := sl.shard, r.unit.Bundle
	alreadyReleased := bundle.Ended()
	if bundle.Kept() {
		s.outbox.WithholdCosts()
	}
	w.discardRun(s, sl.saver, r, now)
	switch {
	case alreadyReleased:
	case errors.Is(r.err, errLongUnit):
		w.log.Info("restarting a unit", "unit", jobs.UnitID{Job: s.id.Job, Unit: r.unit.Number}, "why", r.err)
		s.job.program.hasLongUnits = true
	case errors.Is(r.err, errOutgrown):
		w.log.Info("restarting a unit", "unit", jobs.UnitID{Job: s.id.Job, Unit: r.unit.Number}, "why", r.err, "bytes", w.memoryLimit(s, bundle.Number))
		s.link.MarkChanged()
	case errors.Is(r.err, executor.ErrDropped):
		w.release(s, lease.Bundles(bundle.Number), lease.MemoryNeeded, now)
	case errors.Is(r.err, errKilled):
		w.release(s, lease.Bundles(bundle.Number), lease.Killed, now)
		w.backOff(s.job, fault{action: "cannot run a unit", err: fmt.Errorf("%w: unit %d: %s", r.err, r.unit.Number, r.Failure.Text)}, now)
	case cancelled:
		// The cancellation was meant for the batch's previous unit, or for a download. This unit waits in the queue again.
	case !r.executed && isUnreachable(r.err): // The job's running units have their files, and continue.
		w.release(s, lease.Bundles(bundle.Number), lease.AgentFault, now)
		w.release(s, lease.In(lease.Waiting), lease.AgentFault, now)
		w.backOff(s.job, fault{action: "cannot run a unit", err: r.err}, now)
	default:
		if r.executed && countsAsFailedTrial(r.err) {
			s.failedTrials = append(s.failedTrials, bundle.Number)
		}
		w.agentFault(s.job, fault{action: "cannot run a unit", err: r.err}, now)
	}
}

// discardRun accounts for a run's CPU time as lost, and returns its unit to the lease table.
func (w *Worker) discardRun(s *shard, saver *checkpoints.Saver, r *result, now time.Time) {
	r.Spooled.Release()
	account := func(lost record.LostRun, now time.Time) {
		w.outbox.AddLostRun(s.outbox, lost, now)
		if here := lost.Kept - lost.Lineage.Before(); here > 0 && !r.Failure.Failed() {
			w.o.Hooks.Checkpointed(here)
		}
	}
	if saver != nil {
		saver.Interrupted(r.Times.CPU, now, account)
	} else {
		account(record.LostRun{Unit: r.unit.Number, Attempt: r.unit.Bundle.Attempt, CPU: r.Times.CPU}, now)
	}
	w.o.Hooks.Interrupted(s.job.Job, r.Times.CPU, r.Memory)
	s.leases.Requeue(r.unit)
}

// finishUnit passes a unit's result to the outbox, unless it is a failure under a trial lease that allows another try.
func (w *Worker) finishUnit(s *shard, saver *checkpoints.Saver, r *result, now time.Time) {
	bundle, stopped := r.unit.Bundle, ledger.IsStopped(r.Failure)
	failed := r.Failure.Failed() && !stopped // A stop says nothing about the job or this agent.
	if failed {
		w.log.Info("unit failed", "unit", jobs.UnitID{Job: s.id.Job, Unit: r.unit.Number}, "failure", firstLine(r.Failure.String()), "trial", bundle.Trial)
		w.sampleFailure(s, r)
		s.exitedQuietly = s.exitedQuietly || ledger.IsQuietExit(r.Failure)
	}
	if failed && bundle.Trial && !s.job.Manifest.IsFinalFailure(r.Failure.Kind) {
		w.failTrial(s, saver, r, now)
		return
	}
	finished := outbox.Result{
		Report:  record.UnitReport{Unit: r.unit.Number, Failure: r.Failure, Times: r.Times},
		Outcome: r.outcome, Checkpointed: saver.Status().CPU,
	}
	if saver != nil {
		saver.Finished()
		finished.Report.Lineage = saver.Lineage()
	}
	w.outbox.Add(s.outbox, bundle, finished, now)
	if !stopped {
		w.reportEarlyIfAwaited(s, bundle, failed, now)
	}
	w.o.Hooks.Ended(Ended{Job: s.job.Job, Unit: r.unit.Number, Times: r.Times, Failure: r.Failure, Memory: r.Memory, Bytes: r.outcome.Size()})
}

// failTrial releases a bundle whose unit failed under a trial lease, and informs the steward instead of the ledger.
func (w *Worker) failTrial(s *shard, saver *checkpoints.Saver, r *result, now time.Time) {
	if bundle := r.unit.Bundle; !bundle.Ended() {
		w.release(s, lease.Bundles(bundle.Number), lease.TrialFailed, now)
		s.failedTrials = append(s.failedTrials, bundle.Number)
		s.link.MarkChanged()
	}
	w.discardRun(s, saver, r, now)
	mayResumeOnLargerPC := r.Failure.Kind == jobs.FailureMemory && s.job.Manifest.MemoryGrows()
	if saver != nil && !mayResumeOnLargerPC {
		saver.Discard()
	}
}

// isQuietExit reports whether a run failed only by its exit code 1, and wrote nothing to standard error.
func isQuietExit(r *executor.Result) bool {
	return r.Failure == jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"} && r.Data().Stderr.Size == 0
}

// withInputNames adds the names of a crashed unit's inputs to its failure, so that the submitter can reproduce it.
func withInputNames(f jobs.Failure, p *executor.Program) jobs.Failure {
	if f.Kind != jobs.FailureCrash {
		return f
	}
	names := "none"
	for i, in := range p.Inputs {
		if i == 0 {
			names = in.Path
		} else if names += ", " + in.Path; len(names) > maxInputNames {
			names = strings.ToValidUTF8(names[:maxInputNames], "") + fmt.Sprintf(" … of %d", len(p.Inputs))
			break
		}
	}
	suffix := "\nits inputs: " + strings.ToValidUTF8(names, "?")
	f.Text = strings.ToValidUTF8(f.Text[:min(len(f.Text), jobs.MaxFailureText-len(suffix))], "") + suffix
	return f
}

// firstLine shortens a message for logs and status.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return strings.ToValidUTF8(line[:min(len(line), 200)], "?")
}
