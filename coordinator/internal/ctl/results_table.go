package ctl

import (
	"cmp"
	"context"
	"errors"
	"io"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs"
)

// fetchOutput implements --table and --concat without a results folder.
func (a *app) fetchOutput(ctx context.Context, g *gridclient.Client, job records.Job, o resultsOptions) (err error) {
	if o.wait {
		if err := a.waitForResults(ctx, g, job, o); err != nil {
			return err
		}
	}
	spool, err := results.NewSpool(job.Manifest.Units, o.from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, spool.Close()) }()
	saved := savedResults(cmp.Or(o.dir, defaultDir(job.Manifest)), job)
	if saved != nil {
		defer func() { err = errors.Join(err, saved.Close()) }()
	}
	rows, err := spoolOutput(ctx, g, job, saved, spool)
	if err != nil {
		return err
	}
	parameters := func() (results.Parameters, error) { return g.Parameters(ctx, job, saved) }
	if err := a.exportOutput(spool, rows, parameters, o.exportOptions); err != nil {
		return err
	}
	err = a.missingUnits(rows, o.dir, o, job, g.Ended(job.ID, job.Manifest.Expires))
	a.sayIfSame(rows)
	return err
}

// savedResults opens the job's results folder. It returns nil if there is none or it is in use: the folder is only a fallback.
func savedResults(dir string, job records.Job) *results.Folder {
	if !results.Holds(dir, jobs.Digest(job.ID)) {
		return nil
	}
	folder, _ := gridclient.OpenFolder(dir, job)
	return folder
}

// spoolOutput fetches the standard output of the accepted units. Units that the grid has deleted, for example after a seal,
// come from saved, which may be nil.
func spoolOutput(ctx context.Context, g *gridclient.Client, job records.Job, saved *results.Folder, spool *results.Spool) ([]results.Row, error) {
	s, err := g.Snapshot(ctx, job)
	if err != nil {
		return nil, err
	}
	rows, err := g.Fetch(ctx, s, gridclient.Sink{Put: spool.Put, Fallback: saved})
	if err != nil {
		return nil, err
	}
	return rows, g.Rule(ctx, s, rows)
}

// programOutput passes a program's output on, without control characters if it goes to a terminal.
type programOutput struct{ to io.Writer }

func (w programOutput) Write(p []byte) (int, error) {
	if err := writeTo(w.to, p); err != nil {
		return 0, err
	}
	return len(p), nil
}
