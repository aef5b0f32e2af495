package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
)

const (
	missingCommandHint = "check its spelling, or add its conda package to packages in job.yaml, or put the program into the job's " +
		"folder, and submit the job again"
	missingParallelCommandHint = "check its spelling, or supply it with -p PACKAGE, or put the program into the current folder"
)

// missingCommandError ends the wait for a job whose command no PC has.
type missingCommandError struct{ reason string }

func (e *missingCommandError) Error() string { return e.reason }

// runOnGrid is run for a submitted job. It cancels a job of gridctl parallel whose command no PC has. Other jobs keep waiting,
// because the operator may install the command.
func (d *delivery) runOnGrid(ctx context.Context, hooks deliver.Hooks) error {
	waitCtx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	d.waiting.notices.giveUp = func(s gridclient.Status) bool {
		hopeless := d.options.Temporary && s.CommandMissing && s.Done() == 0 // Cancelling would delete the finished units.
		if hopeless {
			stop(&missingCommandError{s.Waiting})
		}
		return hopeless
	}
	err := d.run(waitCtx, deliver.Grid{Job: d.job}, hooks)
	missing, gaveUp := errors.AsType[*missingCommandError](context.Cause(waitCtx))
	if !gaveUp || err == nil {
		return err
	}
	id := d.job.ID().Short()
	if _, err := d.job.Cancel(ctx); err != nil {
		return jobs.WithHint(fmt.Errorf("%w; cancel job %s: %w", missing, id, err), "try again: gridctl cancel %s", id)
	}
	d.say("cancelled job %s", id)
	if d.claim != nil {
		d.claim.concluded = true
	}
	return jobs.WithHint(errors.Join(missing, os.RemoveAll(d.options.Dir)), "%s", cmp.Or(softwareRemedy(ctx, d.loaded, nil), missingParallelCommandHint))
}
