package worker

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// refreshInterval is how often the worker lists the live jobs if nothing wakes it.
	refreshInterval = 15 * time.Second
	// expiredRefreshInterval applies while the store lists a job that has expired by this machine's clock.
	expiredRefreshInterval = time.Second
)

// jobList holds the live jobs, in the order in which they get slots.
type jobList struct {
	byID      map[jobs.JobID]*job
	inTurn    []*job
	share     *schedule.Share
	unsorted  bool // a turn has changed since inTurn was sorted
	refreshAt time.Time
}

func newJobList() jobList { return jobList{byID: map[jobs.JobID]*job{}, share: schedule.NewShare()} }

// job is a live job and its state on this agent.
type job struct {
	records.Job
	shards  []*shard
	program program
	backoff jobBackoff
	memory  learnedMemory

	refusal error // why the job does not run here; nil: it may
	// discardedBytes is the size of results for which the store had no room. No work is requested until they would fit.
	discardedBytes int64
	kills          map[uint64]int // for each unit, how often in a row the system killed its executor

	turn     schedule.Turn
	turnTime time.Duration // slot time of the current turn
	ended    bool
}

// shard ties together the state that each component has for one shard.
type shard struct {
	id          jobs.ShardID
	job         *job
	leases      *lease.Table
	link        *link.Link
	outbox      *outbox.Shard
	checkpoints *checkpoints.Shard

	succeeded, failed uint64                // runs on this agent
	exitedQuietly     bool                  // one of the failed runs was a quiet exit
	failedTrials      []uint64              // bundles; the steward has not acknowledged them yet
	failureSample     *gridv1.FailureSample // likewise; may be nil

	memory  shardMemory
	preempt preemptPolling

	announcedBytes uint64 // Worker.transferBytes, as of the last exchange or the next

	waitingSince, starvedSince time.Time // see schedule.Shard
	starvedReleases            int       // likewise
}

func (l *jobList) shard(id jobs.ShardID) *shard {
	if j := l.byID[id.Job]; j != nil {
		return j.shards[id.Shard]
	}
	return nil
}

// sorted returns the jobs in the order of their turns.
func (l *jobList) sorted(now time.Time) []*job {
	if l.unsorted {
		turns := make([]*schedule.Turn, len(l.inTurn))
		for i, j := range l.inTurn {
			j.turn.HasWork, turns[i] = j.mayHaveWork(), &j.turn
		}
		l.share.Rank(turns, now)
		slices.SortFunc(l.inTurn, func(a, b *job) int { return a.turn.Compare(&b.turn) })
		l.unsorted = false
	}
	return l.inTurn
}

// mayHaveWork reports whether the job competes for this agent's slots, as far as the agent knows.
func (j *job) mayHaveWork() bool {
	return j.refusal == nil && !j.Control().Held &&
		slices.ContainsFunc(j.shards, func(s *shard) bool { return s.leases.Queued() > 0 || !s.link.Exhausted() })
}

// runStarted records that a slot starts a job's units. If it returns an express run, the caller must pass that to runEnded.
func (l *jobList) runStarted(j *job, now time.Time) *schedule.ExpressRun {
	express := l.share.Start(&j.turn, j.Manifest.UnitCores(), now)
	l.unsorted = l.unsorted || express != nil
	return express
}

func (l *jobList) runEnded(express *schedule.ExpressRun, now time.Time) {
	if express != nil {
		l.share.End(express, now)
		l.unsorted = true
	}
}

// charge counts the time for which a unit held its slots. The turn of a job, and that of its submitter, end when their times add
// up to a time slice for each slot.
func (w *Worker) charge(j *job, t jobs.Times, now time.Time) {
	used := max(t.CPU, t.Wall*time.Duration(j.Manifest.UnitCores()))
	slice := schedule.TimeSlice * time.Duration(max(1, w.offeredSlots()))
	if w.jobs.share.Charge(j.turn.Person, used, slice, now) {
		w.jobs.unsorted = true
	}
	if j.turnTime += used; j.turnTime >= slice {
		j.turnTime, j.turn.LastTurn, w.jobs.unsorted = 0, now, true
	}
}

func (w *Worker) wakeJob(id jobs.JobID, now time.Time) {
	w.jobs.refreshAt = time.Time{}
	if j := w.jobs.byID[id]; j != nil {
		for _, s := range j.shards {
			s.link.Wake(now)
			s.preempt.wake(now)
		}
	}
}

// refreshJobs brings the list in line with the store's live jobs.
func (w *Worker) refreshJobs(now time.Time) {
	l := &w.jobs
	l.refreshAt, l.unsorted = now.Add(refreshInterval), true
	live := map[jobs.JobID]bool{}
	for _, stored := range w.o.Storage.Store.RunnableJobs() {
		j := l.byID[stored.ID]
		if j == nil && stored.Manifest.Supported() != nil {
			continue // A newer agent will run it.
		}
		live[stored.ID] = true
		l.refreshAt = when.Earlier(l.refreshAt, when.Later(stored.Manifest.Expires.Add(1), now.Add(expiredRefreshInterval)))
		if j == nil {
			j = w.openJob(stored, now)
		} else if j.refusal != nil {
			j.refusal = w.refusal(j) // The sandbox may have passed its self-test since.
		}
		j.Job, j.turn.Priority = stored, stored.Control().Priority
		w.updatePreference(j)
	}
	l.inTurn = slices.DeleteFunc(l.inTurn, func(j *job) bool {
		if !live[j.ID] {
			w.closeJob(j, now)
		}
		return j.ended
	})
	w.checkpoints.RetryDeletions()
}

func (w *Worker) openJob(stored records.Job, now time.Time) *job {
	m := stored.Manifest
	person := cmp.Or(w.o.Storage.Store.Owner(m.Submitter), m.Submitter.String())
	j := &job{Job: stored, turn: schedule.Turn{Person: person, Created: m.Created, Job: stored.ID, Units: m.Units}}
	j.refusal = w.refusal(j)
	for number := range m.Shards() {
		j.shards = append(j.shards, w.openShard(j, number, now))
	}
	w.jobs.byID[j.ID], w.jobs.inTurn = j, append(w.jobs.inTurn, j)
	return j
}

func (w *Worker) openShard(j *job, number uint32, now time.Time) *shard {
	s := &shard{id: jobs.ShardID{Job: j.ID, Shard: number}, job: j, waitingSince: now}
	s.preempt.wake(now)
	s.link = w.stewards.New(s.id, j.Manifest)
	s.leases = lease.NewTable(j.Manifest, number, func(bundle uint64) {
		s.link.MarkChanged()
		s.checkpoints.ForgetOffers(bundle)
	})
	runtime := w.runtime(j.Manifest)
	s.outbox = &outbox.Shard{ID: s.id, Job: j.Job, Runtime: runtime, Leases: s.leases, Link: s.link}
	s.checkpoints = &checkpoints.Shard{ID: s.id, Job: j.Job, Runtime: runtime, Leases: s.leases, Link: s.link}
	w.outbox.OpenShard(s.outbox)
	w.checkpoints.OpenShard(s.checkpoints, now)
	return s
}

// closeJob stops everything of a job that has ended. Events of its background tasks may still arrive, and check job.ended.
func (w *Worker) closeJob(j *job, now time.Time) {
	j.ended = true
	delete(w.jobs.byID, j.ID)
	j.program.cancelLoading()
	for _, s := range j.shards {
		w.outbox.CloseShard(s.outbox, now)
		w.release(s, lease.In(lease.All), lease.JobEnded, now)
		w.checkpoints.CloseShard(s.checkpoints)
		s.link.Close()
	}
}

// runtime names the runtime of a job's units, for reports and checkpoints.
func (w *Worker) runtime(m *manifest.Manifest) string {
	if m.IsNative() {
		return executor.NativeRuntime()
	}
	return w.o.Runtime
}
