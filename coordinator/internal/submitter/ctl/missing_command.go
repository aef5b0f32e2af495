package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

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

// cancelForMissingCommand ends a job whose command no PC has, and deletes its temporary folder.
func (d *delivery) cancelForMissingCommand(ctx context.Context, missing *missingCommandError) error {
	id := d.job.ID().Short()
	if _, err := d.job.Cancel(ctx); err != nil {
		return jobs.WithHint(fmt.Errorf("%w; cancel job %s: %w", missing, id, err), "try again: gridctl cancel %s", id)
	}
	d.con.say("cancelled job %s", id)
	if d.claim != nil {
		d.claim.Concluded = true
	}
	return jobs.WithHint(errors.Join(missing, os.RemoveAll(d.options.Dir)), "%s", cmp.Or(d.softwareRemedy(ctx, nil), missingParallelCommandHint))
}
