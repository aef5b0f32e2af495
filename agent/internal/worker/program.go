package worker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
)

const (
	// reverifyAfter is how long a verified file is used without hashing it again. Many short units may name the same large file.
	reverifyAfter = time.Minute
	// unpackRatio is a generous estimate of an installed environment's size, relative to its packages.
	unpackRatio = 6
	// failureLifetime is how long a program that cannot be prepared fails its units before it is tried again. The cause may be
	// on this machine, and may have been fixed.
	failureLifetime = time.Minute
)

// program is a job's executable, packages and shared files on this agent.
type program struct {
	loading     *loading // nil: no load is in progress
	loadStarted time.Time
	ready       *loadedProgram // nil: it is not loaded

	failure       jobs.Failure // every unit fails with it, because the program cannot be prepared
	failedAt      time.Time
	compilerKills int
	// refusedForPackages is set once a load has failed with errNoPackages. A manifest does not tell whether its job has packages.
	refusedForPackages bool

	unitTime     time.Duration // moving average; 0: no unit has finished
	hasLongUnits bool          // a unit that was batched turned out to be long
}

// loading is a load in progress.
type loading struct {
	cancel       context.CancelFunc
	stopFetching context.CancelCauseFunc
	// preparing is set when all files are here, and the Runner compiles or installs them.
	preparing atomic.Pointer[executor.Program]
}

func (p *program) state() schedule.ProgramState {
	switch {
	case p.ready != nil:
		return schedule.Ready
	case p.failure.Failed():
		return schedule.Unusable
	case p.loading == nil:
		return schedule.NotLoaded
	case p.usesCPU() && len(p.loading.preparing.Load().Packages) > 0:
		return schedule.Installing
	}
	return schedule.Loading
}

// usesCPU reports whether the program is being compiled or installed.
func (p *program) usesCPU() bool { return p.loading != nil && p.loading.preparing.Load() != nil }

func (p *program) cancelLoading() {
	if p.loading != nil {
		p.loading.cancel()
	}
}

// measure adds a unit's time to the moving average.
func (p *program) measure(elapsed time.Duration) {
	if p.unitTime == 0 {
		p.unitTime = elapsed
	}
	p.unitTime = max(time.Microsecond, p.unitTime+(elapsed-p.unitTime)/8)
}

func (p *program) forgetOldFailure(now time.Time) {
	if p.failure.Failed() && now.Sub(p.failedAt) >= failureLifetime {
		p.failure, p.unitTime = jobs.Failure{}, 0
	}
}

// startLoading fetches and prepares a job's program in the background. There is no timeout while blobs keep arriving.
func (w *Worker) startLoading(ctx context.Context, j *job, now time.Time) {
	l := &loading{}
	ctx, l.cancel = context.WithCancel(ctx)
	fetching, stopFetching := context.WithCancelCause(ctx)
	l.stopFetching = stopFetching
	var distrustBefore time.Time
	if !j.program.loadStarted.IsZero() {
		distrustBefore = time.Now() // A job is loaded again after a fault, so no earlier verification counts.
	}
	j.program.loading, j.program.loadStarted = l, now
	stored, roomBefore := j.Job, w.roomFor(j)
	w.loop.Go(func() loop.Event {
		defer l.cancel()
		ready, err := w.fetchProgram(fetching, stored, distrustBefore)
		if err == nil {
			ready.Program.Job, ready.Program.PrivatePackages = stored.ID, ready.Plan.Manifest.PrivatePackages
			ready.Program.Confidential = ready.secret != nil
			l.preparing.Store(ready.Program)
			w.loop.Nudge() // The owner's side must learn that the machine is busy.
			err = w.prepare(ctx, ready.Program)
		} else if errors.Is(context.Cause(fetching), errFetchStopped) {
			err = errFetchStopped
		}
		return func(now time.Time) { w.loaded(j, ready, err, roomBefore, now) }
	})
}

// loaded applies the result of a load.
func (w *Worker) loaded(j *job, ready *loadedProgram, err error, roomBefore int64, now time.Time) {
	p := &j.program
	inRunner := p.usesCPU()
	p.loading = nil
	w.adoptSecrets(j, ready, now)
	w.log.Debug("program loaded", "job", j.ID, "name", j.Manifest.Name, "took", now.Sub(p.loadStarted), "err", err)
	unusable, isUnusable := errors.AsType[*executor.UnusableError](err)
	switch {
	case j.ended || w.condition.stopping:
	case err == nil:
		p.ready, j.backoff.diskFaults, j.backoff.lacksSoftware = ready, 0, false
	case errors.Is(err, errFetchStopped) || errors.Is(err, executor.ErrDropped):
		// The owner needed the machine. The load starts over when a unit may run.
	case errors.Is(err, errNoPackages):
		p.refusedForPackages = true
		j.refusal = w.refusal(j)
		w.agentFault(j, fault{action: "cannot run the job", err: err}, now)
	case !isUnusable:
		if inRunner && countsAsFailedTrial(err) {
			for _, s := range j.shards {
				s.failedTrials = append(s.failedTrials, lease.Numbers(s.leases.HeldRuns())...)
			}
		}
		w.agentFault(j, fault{action: "cannot prepare the job's program", err: err, room: roomBefore}, now)
	case unusable.Killed && p.compilerKills < maxKills-1:
		p.compilerKills++
		w.agentFault(j, fault{action: "the system killed the compiler of the job's program", err: err}, now)
	default:
		p.failure, p.failedAt = unusable.Failure, now
		p.unitTime = time.Microsecond // Units fail as fast as they are leased.
	}
}

// fetchProgram fetches and verifies the files that all units of a job share. Verifications before distrustBefore are repeated.
// The result is not nil even after an error.
func (w *Worker) fetchProgram(ctx context.Context, job records.Job, distrustBefore time.Time) (*loadedProgram, error) {
	dir, claim := w.o.Storage.Dir, blobs.Claim{Job: job.ID, Kind: blobs.Cached}
	fetch := func(ctx context.Context, b jobs.Blob) (string, error) {
		if dir.IntactSince(b.Digest, when.Later(distrustBefore, time.Now().Add(-reverifyAfter))) && dir.Keep(claim, b) == nil {
			return dir.Path(b.Digest)
		}
		return w.fetchBlob(ctx, job, claim, b)
	}
	if job.Manifest.IsEncrypted() {
		return w.loadConfidential(ctx, job, fetch)
	}
	p := &loadedProgram{}
	plan, err := stage.OpenPlan(ctx, job.Manifest, fetch)
	if err == nil {
		environments, _ := w.o.Runner.(stage.Environments)
		p.Job, err = w.loadPlan(ctx, environments, plan, stage.Unpacking(plan, dir, job.ID, fetch))
	}
	return p, err
}

// fetchBlob downloads a blob unless an intact copy is here, and returns its path. sources may have it, besides its holders.
func (w *Worker) fetchBlob(ctx context.Context, job records.Job, claim blobs.Claim, b jobs.Blob, sources ...jobs.AgentID) (string, error) {
	err := w.storeBlob(ctx, job, claim, b, sources)
	if jobs.KindOf(err) == jobs.Corrupt { // Verifying has deleted the damaged copy.
		w.log.Warn("downloading a damaged file again", "job", job.ID, "err", err)
		err = w.storeBlob(ctx, job, claim, b, sources)
	}
	if err != nil {
		return "", err
	}
	return w.o.Storage.Dir.Path(b.Digest)
}

func (w *Worker) storeBlob(ctx context.Context, job records.Job, claim blobs.Claim, b jobs.Blob, sources []jobs.AgentID) error {
	dir, began := w.o.Storage.Dir, time.Now()
	err := dir.Keep(claim, b)
	if jobs.KindOf(err) == jobs.NotFound && dir.Verify(ctx, b.Digest) == nil {
		err = dir.Keep(claim, b) // It was unreadable for a while, and may be the last copy.
	}
	if jobs.KindOf(err) == jobs.NotFound {
		defer w.beginDownload(b.Size)()
		if err = w.o.Storage.Blobs.Fetch(ctx, claim, b, peer.Sources(w.o.Author.ID, b.Digest, w.o.Pool.Members(), sources...)); err == nil {
			w.o.Hooks.Moved(job, b.Size, 0)
		}
	}
	if err == nil && !dir.IntactSince(b.Digest, began) { // A download is verified as it arrives.
		err = dir.Verify(ctx, b.Digest)
	}
	return err
}

// prepare compiles a program or installs its packages. Environments share the disk quota with blobs, so if one does not fit,
// blobs are evicted for a second attempt.
func (w *Worker) prepare(ctx context.Context, program *executor.Program) error {
	dir := w.o.Storage.Dir
	err := w.o.Runner.Prepare(ctx, program)
	if jobs.KindOf(err) != jobs.Exhausted || dir.MakeRoom == nil {
		return err
	}
	var needed int64
	for _, p := range program.Packages {
		needed += unpackRatio * p.Blob.Size
	}
	room, quota := dir.Room(), dir.Usage().Quota
	if needed == 0 || room >= quota {
		return err
	}
	if dir.MakeRoom(min(room+needed, quota)); dir.Room() <= room {
		return err
	}
	return w.o.Runner.Prepare(ctx, program)
}
