package worker

import (
	"context"
	"errors"
	"fmt"

	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
)

var errNoPackages = errors.New("jobs with packages cannot run on this machine")

// loadPlan fetches a job's shared files, unless the job has packages that would not work here.
func (w *Worker) loadPlan(ctx context.Context, environments stage.Environments, p *plan.Plan, fetch stage.Fetch) (*stage.Job, error) {
	if p.Manifest.IsNative() && len(p.Packages(jobs.Platform())) > 0 {
		if err := w.checkPackages(); err != nil {
			return nil, err
		}
	}
	return stage.Load(ctx, environments, p, fetch)
}

func (w *Worker) checkPackages() error {
	if w.o.CanInstall != nil {
		if err := w.o.CanInstall(); err != nil {
			return fmt.Errorf("%w: %s", errNoPackages, err.Error()) // not wrapped: a full disk in the self-test is not the job's
		}
	}
	return nil
}
