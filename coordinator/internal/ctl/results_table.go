package ctl

import (
	"cmp"
	"context"
	"errors"
	"io"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/results"
	"idlegrid/coordinator/internal/reuse"
	"idlegrid/jobs"
)

// fetchOutput implements --table and --concat without a results folder.
func (a *app) fetchOutput(ctx context.Context, g *gridclient.Client, job records.Job, o resultsOptions) (err error) {
	if o.wait {
		if err := a.waitForResults(ctx, g, job, o); err != nil {
			return err
		}
	}
	snapshot, err := g.WholeSnapshot(ctx, job, o.whole)
	if err != nil {
		return err
	}
	spool, err := results.NewSpool(uint64(len(snapshot.Units)), o.from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, spool.Close()) }()
	saved := savedResults(cmp.Or(o.dir, defaultDir(job.Manifest)), job, o.whole)
	if saved != nil {
		defer func() { err = errors.Join(err, saved.Close()) }()
	}
	rows, err := spoolOutput(ctx, g, snapshot, gridclient.Sink{Put: spool.Put, Fallback: saved, AwaitRecomputed: a.awaitRecomputed(g, job, o)})
	if err != nil {
		return err
	}
	parameters := func() (results.Parameters, error) {
		if o.whole != nil {
			return o.whole.Plan, nil
		}
		return g.Parameters(ctx, job, saved)
	}
	if err := a.exportOutput(spool, rows, parameters, o.exportOptions); err != nil {
		return err
	}
	err = a.missingUnits(rows, o.dir, o, job, g.Ended(job.ID, job.Manifest.Expires))
	a.sayIfSame(rows)
	return err
}

// savedResults opens the job's results folder. It returns nil if there is none or it is in use: the folder is only a fallback.
func savedResults(dir string, job records.Job, whole *reuse.Job) *results.Folder {
	if !results.Holds(dir, jobs.Digest(job.ID)) {
		return nil
	}
	folder, _ := gridclient.OpenFolder(dir, job, whole)
	return folder
}

// spoolOutput fetches the standard output of the accepted units. Units that the grid has deleted, for example after a seal,
// come from the sink's fallback.
func spoolOutput(ctx context.Context, g *gridclient.Client, s *gridclient.Snapshot, sink gridclient.Sink) ([]results.Row, error) {
	rows, err := g.Fetch(ctx, s, sink)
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
