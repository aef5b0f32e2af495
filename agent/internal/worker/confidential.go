package worker

import (
	"context"
	"errors"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
)

// loadedProgram is a job whose shared files are on this machine.
type loadedProgram struct {
	*stage.Job // nil: the load failed

	// These are set for a confidential job. They may also be set after a failed load.
	secret    *stage.Confidential
	decrypted *stage.Decrypted // the shared files
}

// loadConfidential opens an encrypted job and decrypts its shared files.
func (w *Worker) loadConfidential(ctx context.Context, job records.Job, fetch stage.Fetch) (p *loadedProgram, err error) {
	p = &loadedProgram{}
	if w.o.Storage.Scratch == "" {
		return p, jobs.Errorf(jobs.Unsupported, "this agent has no folder for decrypted files")
	}
	p.secret, err = stage.OpenConfidential(ctx, stage.ConfidentialOptions{
		ID: job.ID, Public: job.Manifest, Reader: w.o.Author.Key, Dir: w.o.Storage.Dir, Fetch: fetch, Scratch: w.o.Storage.Scratch,
	})
	if _, unusable := errors.AsType[*executor.UnusableError](err); unusable && p.secret.Key == nil {
		w.log.Warn("cannot open a confidential job", "job", job.ID, "err", err) // Without the key, the report cannot carry the reason.
	}
	if err != nil {
		return p, err
	}
	var environments stage.Environments
	if p.secret.HasOnlyPublicPackages() {
		environments, _ = w.o.Runner.(stage.Environments)
	}
	p.decrypted = p.secret.NewDecrypted()
	p.Job, err = stage.LoadFor(ctx, environments, p.secret.Plan, p.decrypted.Fetch)
	return p, err
}

// adoptSecrets passes a confidential job's key to the components that encrypt, and schedules the removal of its decrypted files.
func (w *Worker) adoptSecrets(j *job, p *loadedProgram) {
	if p.secret != nil && p.secret.Key != nil {
		for _, s := range j.shards {
			s.outbox.Key, s.checkpoints.Key = p.secret.Key, p.secret.Key
		}
	}
	if p.decrypted != nil {
		w.decrypted[p] = j
	}
}

// removeUnusedDecrypted removes the decrypted files of programs that no unit uses, or will use.
func (w *Worker) removeUnusedDecrypted() {
programs:
	for p, j := range w.decrypted {
		if j.program.ready == p && !j.ended {
			continue
		}
		for _, sl := range w.slots {
			if sl.program == p {
				continue programs
			}
		}
		delete(w.decrypted, p)
		w.loop.Go(func() loop.Event {
			w.removeDecrypted(p.decrypted)
			return func(time.Time) {}
		})
	}
}

func (w *Worker) removeDecrypted(files *stage.Decrypted) {
	if err := files.Close(); err != nil {
		w.log.Warn("cannot delete decrypted files; the next start of the agent will", "err", err)
	}
}

// unitFetch returns the source of one unit's own files, for stage.Job.UnitFrom, and the function to call after the unit has ended.
func (w *Worker) unitFetch(job records.Job, p *loadedProgram) (wrap func(stage.Fetch) stage.Fetch, release func()) {
	if p.secret == nil {
		files := &unitFiles{worker: w, job: job, plan: p.Plan}
		return files.before, files.release
	}
	own := p.secret.NewDecrypted()
	wrap = func(shared stage.Fetch) stage.Fetch {
		return func(ctx context.Context, file jobs.Blob) (string, error) {
			if p.Plan.IsShared(file) {
				return shared(ctx, file)
			}
			return own.Fetch(ctx, file)
		}
	}
	return wrap, func() { w.removeDecrypted(own) }
}
