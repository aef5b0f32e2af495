package executor

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"idlegrid/agent/executor/internal/conda"
	"idlegrid/agent/executor/internal/envcache"
	"idlegrid/jobs"
)

// SetLiveJobs sets the function that tells whether a job may still run. From then on, installed environments with private
// packages and compiled confidential programs are deleted within a minute or two after the last job that has used them has ended.
func (p *Pool) SetLiveJobs(isLive func(jobs.JobID) bool) {
	p.native.isLive.Store(&isLive)
	p.native.startMaintenance()
}

// recordUser ties a private environment to the program's job. All wheels count as private, because the submitter supplies them.
func recordUser(lease *envcache.Lease, prog *Program) error {
	if prog.Job.IsZero() {
		return nil
	}
	hasWheels := slices.ContainsFunc(prog.Packages, func(p Package) bool { return conda.IsWheel(p.Name) })
	return lease.AddUser(prog.Job, prog.PrivatePackages || hasWheels)
}

// purgeEnvironments deletes the private environments of jobs that have ended.
func (d *nativeDriver) purgeEnvironments(ctx context.Context) {
	isLive := d.isLive.Load()
	if d.environments == nil || isLive == nil {
		return
	}
	var err error
	// Earlier releases recorded no jobs, and a power cut can lose the record.
	d.searchedForWheels.Do(func() { err = d.environments.MarkPrivate(conda.HasWheels) })
	if err = errors.Join(err, d.environments.Purge(ctx, *isLive)); err != nil && ctx.Err() == nil {
		d.pool.options.Log.Warn("cannot delete the private environments of ended jobs", slog.Any("error", err))
	}
}

// purgeCompiled deletes the compiled programs of confidential jobs that have ended.
func (p *Pool) purgeCompiled() {
	if isLive := p.native.isLive.Load(); isLive != nil {
		if err := p.wasm.cache.purge(*isLive); err != nil {
			p.options.Log.Warn("cannot delete the compiled programs of ended jobs", slog.Any("error", err))
		}
	}
}
