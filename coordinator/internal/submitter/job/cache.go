package job

import (
	"context"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/reuse"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// openCache returns this user's cache of results. If there is a client, the cache first learns which PCs the grid has revoked.
func openCache(client *gridclient.Client) (reuse.Store, error) {
	cache, err := reuse.UserStore()
	if err != nil || client == nil {
		return cache, err
	}
	return cache, cache.Distrust(client.Voided()...)
}

// loadReused returns the reused results of a submitted job, or nil if it was not submitted from this cache.
func loadReused(client *gridclient.Client, original records.Job, notify func(notice.Notice)) (*reuse.Job, error) {
	cache, err := openCache(client)
	if err != nil {
		return nil, err
	}
	return cache.Recorded(original.ID, original.Manifest, notify)
}

// Selection divides the units of a job that is not submitted yet into those that have to run and those whose results are reused.
type Selection = reuse.Job

// SelectOptions control Select.
type SelectOptions = reuse.Options

// Select looks a job's units up in the cache. It returns nil unless the job reuses results. client may be nil.
func Select(ctx context.Context, client *gridclient.Client, build *upload.Build, o SelectOptions) (none *Selection, err error) {
	if !build.Manifest.Reuses() {
		if o.Fresh {
			err = jobs.Errorf(jobs.Invalid, `--fresh goes with a job that has "reuse: true"`)
		}
		return none, err
	}
	cache, err := openCache(client)
	if err != nil {
		return nil, err
	}
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	if err != nil {
		return nil, err
	}
	return cache.Select(ctx, p, o)
}

// ProjectOf returns the value of SelectOptions.Project for a draft and its build.
func ProjectOf(d *draft.Draft, build *upload.Build) *reuse.Project {
	return &reuse.Project{Dir: d.Spec.Dir, Build: build, Written: provenance.UserStore(), NamedFolders: d.NamedFolders(), UnkeyedOutputs: d.UnkeyedOutputs}
}

// CheckCurrent refuses a job that was opened by its name, if the user's last submission of that name reused all its results and so
// is not on the grid.
func (j *Job) CheckCurrent(name string) error {
	cache, err := reuse.UserStore()
	if err != nil || name != j.original.Manifest.Name || !cache.IsOutdated(j.ID()) {
		return nil //nolint:nilerr // Without a cache folder, nothing was ever reused.
	}
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "the last submission of %s reused all its results, so it is not a job on the grid", name),
		"gridctl submit --wait writes these results; to get those of the earlier job, use its ID: %s", j.ID().Short())
}

// supersede keeps the name of a job in which no unit has to run from leading to an earlier job with other units.
func supersede(ctx context.Context, client *gridclient.Client, selection *Selection) error {
	earlier, err := client.Jobs.FindJob(ctx, selection.Plan.Manifest.Name)
	if jobs.KindOf(err) == jobs.NotFound {
		return nil
	} else if err != nil {
		return err
	}
	return selection.Supersede(earlier.ID, earlier.Manifest)
}
