package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
)

// restAfterFault is how long a job rests on this agent after a fault of the agent's own.
const restAfterFault = 30 * time.Second

// restWithoutCommand is how long this agent declines a job whose command is not installed, before it checks again.
const restWithoutCommand = 10 * time.Minute

// restAtMost is how long a job rests that does not fit on this agent's disk, time and again.
const restAtMost = 6 * time.Hour

// prepare returns the job's program and starts to load it if that was not done.
func (w *Worker) prepare(ctx context.Context, s *shard, now time.Time) *program {
	p := w.programs[s.id.Job]
	if p == nil {
		p = &program{}
		w.programs[s.id.Job] = p
	}
	if p.loading || p.startable() {
		return p
	}
	p.loading, p.since = true, now
	ctx, p.cancel = context.WithCancel(ctx)
	fetching, pause := context.WithCancel(ctx) // it may take as long as blobs keep coming
	p.pause, p.paused = pause, false
	job := s.job
	w.spawn(func() event {
		defer p.cancel()
		defer pause()
		ready, err := w.load(fetching, job)
		if err == nil {
			p.compiles.Store(true)
			w.nudge() // whoever looks for the owner has to know
			err = w.install(ctx, ready.Program)
			p.compiles.Store(false)
		}
		return func(now time.Time) {
			p.loading = false
			w.loaded(job, p, ready, err, now)
			w.log.Debug("program loaded", "job", job.ID, "name", job.Manifest.Name, "took", now.Sub(p.since), "err", err)
		}
	})
	return p
}

// unpackRatio is a generous estimate of an installed environment's size, relative to its packages.
const unpackRatio = 6

// install compiles a program or installs its packages. Environments share the disk quota with blobs, so if one does not fit,
// blobs are evicted for a second attempt.
func (w *Worker) install(ctx context.Context, program *executor.Program) error {
	err := w.o.Runner.Prepare(ctx, program)
	if jobs.KindOf(err) != jobs.Exhausted || w.o.Dir.MakeRoom == nil {
		return err
	}
	var needed int64
	for _, p := range program.Packages {
		needed += unpackRatio * p.Blob.Size
	}
	room, quota := w.o.Dir.Room(), w.o.Dir.Usage().Quota
	if needed == 0 || room >= quota {
		return err
	}
	if w.o.Dir.MakeRoom(min(room+needed, quota)); w.o.Dir.Room() <= room {
		return err
	}
	return w.o.Runner.Prepare(ctx, program)
}

// loaded takes what became of loading a program.
func (w *Worker) loaded(job records.Job, p *program, ready *stage.Job, err error, now time.Time) {
	var unusable *executor.UnusableError
	switch {
	case w.programs[job.ID] != p || w.stopping:
		// The job has ended meanwhile, or everything does.
	case err == nil:
		p.ready, p.full, p.fault = ready, 0, nil
	case errors.As(err, &unusable) && unusable.Killed && p.kills < maxKills-1:
		p.kills++
		w.fault(job.ID, "the system killed the compiler of the job's program", err, now)
	case errors.As(err, &unusable):
		p.failure = unusable.Failure
		p.unit = time.Microsecond // units fail as fast as they are lent
	case p.paused || errors.Is(err, executor.ErrDropped):
		// It is loaded when a unit may run again.
	default:
		w.fault(job.ID, "cannot prepare the job's program", err, now)
	}
}

const (
	// restAfterGone is how long a job rests where files of it had gone from a full disk, which are fetched again. It is for
	// one such fault in goneAgain: another is worth the longer rest.
	restAfterGone = time.Second
	goneAgain     = 10 * time.Minute
)

// fault gives a job's bundles back for a fault of this agent's own and lets the job rest here. Its blobs are
// verified again before it goes on.
func (w *Worker) fault(job jobs.JobID, what string, err error, now time.Time) {
	rest := restAfterFault
	if p := w.programs[job]; p != nil {
		p.ready, p.fault = nil, err
		if errors.Is(err, executor.ErrNoCommand) {
			rest = restWithoutCommand
		}
		if errors.Is(err, executor.ErrSource) {
			if now.Sub(p.gone) >= goneAgain {
				rest = restAfterGone
			}
			p.gone = now
		}
		if jobs.KindOf(err) == jobs.Exhausted { // what was fetched goes from the full disk, and would be fetched again
			rest = min(restAtMost, restAfterFault<<min(p.full, 10))
			p.full++
		}
	}
	w.log.Warn(what, "job", job, "err", err, "rests_for", rest)
	for _, s := range w.shards {
		if s.id.Job == job {
			w.giveBack(s, err)
			s.restUntil, s.fault = now.Add(rest), fmt.Sprintf("%s: %s", what, brief(err))
		}
	}
}

// reverifyAfter is how long a verified file is used without hashing it again. Many short units may name the same large file.
const reverifyAfter = time.Minute

// load fetches and verifies the files that all units of a job share.
func (w *Worker) load(ctx context.Context, job records.Job) (*stage.Job, error) {
	began := time.Now() // A job is loaded again after a fault, so no earlier verification counts.
	fetch := func(ctx context.Context, b jobs.Blob) (string, error) {
		claim := blobs.Claim{Job: job.ID, Kind: blobs.Cached}
		if w.o.Dir.VerifiedAfter(b.Digest, later(began, time.Now().Add(-reverifyAfter))) && w.o.Dir.Keep(claim, b) == nil {
			return w.o.Dir.Path(b.Digest)
		}
		return w.bring(ctx, job, claim, b)
	}
	p, err := stage.OpenPlan(ctx, job.Manifest, fetch)
	if err != nil {
		return nil, err
	}
	return stage.Load(ctx, p, fetch)
}

// bring brings a blob here if it is not, checks its bytes once more and returns where they lie. hints are members that
// may have it beside those that should.
func (w *Worker) bring(ctx context.Context, job records.Job, claim blobs.Claim, b jobs.Blob, hints ...jobs.AgentID) (string, error) {
	err := w.o.Dir.Keep(claim, b)
	if jobs.KindOf(err) == jobs.NotFound && w.o.Dir.Verify(ctx, b.Digest) == nil {
		err = w.o.Dir.Keep(claim, b) // it could not be read for a while, and may be the last copy
	}
	if jobs.KindOf(err) == jobs.NotFound {
		if err = w.o.Blobs.Fetch(ctx, claim, b, peer.Sources(w.o.Self, b.Digest, w.o.Members(), hints...)); err == nil {
			w.moved(job, b.Size, 0)
		}
	}
	if err == nil {
		err = w.o.Dir.Verify(ctx, b.Digest)
	}
	if err != nil {
		return "", err
	}
	return w.o.Dir.Path(b.Digest)
}

func (w *Worker) moved(job records.Job, in, out int64) {
	if w.o.Moved != nil {
		w.o.Moved(job, in, out)
	}
}
