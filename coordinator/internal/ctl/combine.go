package ctl

import (
	"context"
	"errors"
	"fmt"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// combineFetched runs the job's combine program on what was fetched.
func (a *app) combineFetched(ctx context.Context, g *gridclient.Client, job records.Job, folder *results.Folder) (err error) {
	c := job.Manifest.Combine
	if err := g.FetchBlob(ctx, job.ID, c.Program, ledger.ReportRef{}); err != nil {
		if r, ok := folder.ReadCombined(); ok && g.Ended(job.ID, job.Manifest.Expires) == gridclient.StateSealed {
			return a.showCombined(folder, r) // The program is forgotten, and what it made of these units is here.
		}
		return fmt.Errorf("fetch the combine program: %w", err)
	}
	path, err := g.Blobs.Path(c.Program.Digest)
	if err != nil {
		return err
	}
	identity, err := job.Manifest.Identity()
	if err != nil {
		return err
	}
	pool, end, err := newPool(1, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	return a.combine(ctx, pool, folder, results.Combine{
		Program:  executor.Program{Path: path, Digest: c.Program.Digest, Memory: manifest.MaxMemory},
		Unit:     executor.Unit{Args: c.Args, Seed: identity},
		Platform: platform(),
	})
}
