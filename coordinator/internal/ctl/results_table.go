package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs"
)

// fetchOutput implements --table and --concat.
func (a *app) fetchOutput(ctx context.Context, g *gridclient.Client, job records.Job, o resultsOptions) (err error) {
	var table *results.Table
	if o.table != "" { // A wrong file name is reported before the wait.
		if table, err = results.CreateTable(o.table); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, table.Close()) }()
	}
	if o.wait {
		if err := a.waitForResults(ctx, g, job, o); err != nil {
			return err
		}
	}
	spool, err := results.NewSpool(job.Manifest.Units)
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
	if table != nil {
		parameters, err := g.Parameters(ctx, job, saved)
		if err != nil {
			return err
		}
		changes, err := table.Write(rows, parameters, spool)
		if err != nil {
			return err
		}
		a.reportChanges(changes)
	}
	if o.concat {
		if err := spool.Concat(programOutput{a.stdout}); err != nil {
			return fmt.Errorf("write standard output: %w", err)
		}
	}
	return a.missingUnits(rows, o, job, g.Ended(job.ID, job.Manifest.Expires))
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

func (a *app) reportChanges(c results.Changes) {
	if c.Escaped > 0 {
		a.say("added a leading ' to %s that a spreadsheet would run as a formula", count(c.Escaped, "cell"))
	}
	if c.Binary > 0 {
		a.say("replaced bytes that are not UTF-8 text in %s", count(c.Binary, "cell"))
	}
	if c.Long > 0 {
		a.say("a spreadsheet may truncate %s of more than 32,767 characters", count(c.Long, "cell"))
	}
	if c != (results.Changes{}) {
		a.hint("a .jsonl table has the exact output")
	}
}

// programOutput passes a program's output on, without control characters if it goes to a terminal.
type programOutput struct{ to io.Writer }

func (w programOutput) Write(p []byte) (int, error) {
	if err := writeTo(w.to, p); err != nil {
		return 0, err
	}
	return len(p), nil
}
