package worker

import (
	"errors"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/region"
)

const (
	// faultBackoff is how long an agent requests no units of a job after a fault of its own. Wake-ups do not shorten it.
	faultBackoff = 30 * time.Second
	// missingCommandBackoff applies if the PC lacks the job's command, zone or locale. Checking again takes a lease from other agents.
	missingCommandBackoff = 2 * time.Minute
	// noScriptsBackoff applies if the job's packages need a script that the sandbox cannot run. Checking again unpacks them all.
	noScriptsBackoff = 6 * time.Hour
	// maxDiskBackoff bounds the doubling for a job whose files do not fit. Each attempt downloads them again.
	maxDiskBackoff = 30 * time.Minute
	// lostFileBackoff applies if a file of the job was evicted or damaged, unless that also happened within lostFileWindow.
	lostFileBackoff = time.Second
	lostFileWindow  = 10 * time.Minute
)

// fault is a failure of this agent, as opposed to one of a unit.
type fault struct {
	action string // what failed, for people
	err    error
	// room is how many bytes of the job's blobs could be stored when the failed action began.
	room int64
}

func (f *fault) isDiskFull() bool { return jobs.KindOf(f.err) == jobs.Exhausted }

// isUnreachable reports whether a download failed because no peer that is online has the file.
func isUnreachable(err error) bool {
	kind := jobs.KindOf(err)
	return (kind == jobs.Unavailable || kind == jobs.NotFound) && !errors.Is(err, executor.ErrSource)
}

// countsAsFailedTrial reports whether the steward should learn of an error of the Runner, so that the operator learns of a
// machine that cannot run what others can. Full disks, lost files and missing software have their own remedies.
func countsAsFailedTrial(err error) bool {
	return jobs.KindOf(err) != jobs.Exhausted && !errors.Is(err, executor.ErrSource) && !isMissingSoftware(err)
}

// isMissingSoftware reports whether the machine works, but lacks a command, shell, time zone or locale that one job needs.
func isMissingSoftware(err error) bool {
	return errors.Is(err, executor.ErrNoCommand) || errors.Is(err, executor.ErrNoScripts) || errors.Is(err, region.ErrMissing)
}

// jobBackoff keeps an agent from requesting a job's units for a while after a fault, so that other agents get them.
type jobBackoff struct {
	cause      fault
	until      time.Time
	diskFaults int // since the program last loaded
	lostFileAt time.Time
	// lacksSoftware is set if the cause is missing software, and the program has not loaded since. It outlasts the back-off,
	// because the agent checks again only when it gets another lease.
	lacksSoftware bool
}

// begin starts a back-off. Further faults during it count as the same one, because several runs or packs often fail together.
func (b *jobBackoff) begin(f fault, now time.Time) {
	if now.Before(b.until) {
		return
	}
	delay := faultBackoff
	switch {
	case f.isDiskFull():
		delay = backoff.Doubling{First: faultBackoff, Max: maxDiskBackoff}.After(b.diskFaults)
		b.diskFaults++
	case errors.Is(f.err, executor.ErrNoCommand) || errors.Is(f.err, region.ErrMissing):
		delay = missingCommandBackoff
	case errors.Is(f.err, executor.ErrNoScripts):
		delay = noScriptsBackoff
	case errors.Is(f.err, executor.ErrSource):
		if now.Sub(b.lostFileAt) >= lostFileWindow {
			delay = lostFileBackoff
		}
		b.lostFileAt = now
	}
	b.cause, b.until, b.lacksSoftware = f, now.Add(delay), isMissingSoftware(f.err)
}

// deadline returns when the back-off ends. One for a full disk ends as soon as there is clearly more room than at the fault.
func (b *jobBackoff) deadline(now time.Time, room func() int64) time.Time {
	if now.Before(b.until) && b.cause.isDiskFull() && room()-b.cause.room >= outbox.PackBytes {
		b.until = time.Time{}
	}
	return b.until
}

// agentFault releases all of a job's leases and backs off. The job's files are verified again before it continues here.
func (w *Worker) agentFault(j *job, f fault, now time.Time) {
	j.program.ready = nil
	w.backOff(j, f, now)
	for _, s := range j.shards {
		w.release(s, lease.In(lease.All), lease.AgentFault, now)
		if errors.Is(f.err, executor.ErrSource) && j.Manifest.IsNative() {
			w.outbox.DiscardUnpacked(s.outbox, now) // Native units read their files unchecked, so recent results may be wrong.
		}
	}
}

func (w *Worker) backOff(j *job, f fault, now time.Time) {
	f.room = max(f.room, w.roomFor(j))
	j.backoff.begin(f, now)
	w.log.Warn(f.action, "job", j.ID, "err", f.err, "backoff", j.backoff.until.Sub(now))
}

// resultsDiscarded handles results that this agent could not store.
func (w *Worker) resultsDiscarded(shard jobs.ShardID, bytes int, err error, now time.Time) {
	j, f := w.jobs.byID[shard.Job], fault{action: "cannot store a pack", err: err}
	if f.isDiskFull() {
		j.discardedBytes = max(j.discardedBytes, int64(bytes))
	}
	w.agentFault(j, f, now)
}
