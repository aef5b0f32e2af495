package worker

import (
	"context"
	"errors"
	"slices"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
)

// decryptedLifetime is how long a confidential job's shared files stay decrypted while this agent has none of its units. They take
// disk space that cannot be evicted.
const decryptedLifetime = 2 * time.Minute

// loadedProgram is a job whose shared files are on this machine.
type loadedProgram struct {
	*stage.Job // nil: the load failed

	// These are set for a confidential job. They may also be set after a failed load.
	secret    *stage.Confidential
	decrypted *stage.Decrypted // the shared files
	lastUsed  time.Time        // when the job last had leases here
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
	p.Job, err = w.loadPlan(ctx, environments, p.secret.Plan, p.decrypted.Fetch)
	return p, err
}

// adoptSecrets passes a confidential job's key to the components that encrypt, and schedules the removal of its decrypted files.
func (w *Worker) adoptSecrets(j *job, p *loadedProgram, now time.Time) {
	if p.secret != nil && p.secret.Key != nil {
		for _, s := range j.shards {
			s.outbox.Key, s.checkpoints.Key = p.secret.Key, p.secret.Key
		}
	}
	if p.decrypted != nil {
		w.decrypted[p], p.lastUsed = j, now
	}
}

// removeUnusedDecrypted unloads the confidential programs that no unit has used lately, and removes their files.
func (w *Worker) removeUnusedDecrypted(now time.Time) {
	for p, j := range w.decrypted {
		if slices.ContainsFunc(j.shards, func(s *shard) bool { return !s.leases.Empty() }) {
			p.lastUsed = now
		}
		isCurrent := j.program.ready == p
		if isCurrent && !j.ended && now.Sub(p.lastUsed) < decryptedLifetime || slices.ContainsFunc(w.slots, func(sl *slot) bool { return sl.program == p }) {
			continue
		}
		if isCurrent {
			j.program.ready = nil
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

// stageUnit fetches a unit's own files, and describes it for the executor. Call release after the unit has ended, also after an error.
func (w *Worker) stageUnit(ctx context.Context, job records.Job, p *loadedProgram, n uint64) (u *executor.Unit, release func(), err error) {
	if p.secret == nil {
		files := &unitFiles{worker: w, job: job, plan: p.Plan}
		if u, err = files.unit(ctx, p.Job, n); errors.Is(err, errDamagedPack) {
			w.log.Warn("a pack does not match a unit's input; checking it and asking other agents", "job", job.ID, "err", err)
			files.release()
			files = &unitFiles{worker: w, job: job, plan: p.Plan, avoidsPacks: true} // It has the pack repaired, and asks other agents.
			u, err = files.unit(ctx, p.Job, n)
		}
		return u, files.release, err
	}
	own := p.secret.NewDecrypted()
	u, err = p.Unit(ctx, n, func(shared stage.Fetch) stage.Fetch {
		return func(ctx context.Context, file jobs.Blob) (string, error) {
			if p.Plan.IsShared(file) {
				return shared(ctx, file)
			}
			return own.Fetch(ctx, file)
		}
	})
	return u, func() { w.removeDecrypted(own) }, err
}
