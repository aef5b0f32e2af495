package submitting

import (
	"context"
	"fmt"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// withdrawTimeout bounds the wait for the coordinator's reply to an interrupted submission, and then the attempts to cancel the job.
const withdrawTimeout = 10 * time.Second

// MayRunError means that a submission failed, and that its job may have been admitted and was not cancelled.
type MayRunError struct{ error }

func (e *MayRunError) Unwrap() error { return e.error }

// withdraw cancels a job whose submission failed with cause, if it was admitted. It returns the error of the submission.
func (s *Submitter) withdraw(ctx context.Context, id jobs.JobID, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	for {
		err := s.cancelIfAdmitted(ctx, id)
		if err == nil {
			return cause
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return &MayRunError{jobs.WithHint(fmt.Errorf("%w; cannot make sure that the job does not run: %w", cause, err),
				"the coordinator may have admitted it: gridctl cancel %s", id.Short())}
		}
	}
}

func (s *Submitter) cancelIfAdmitted(ctx context.Context, id jobs.JobID) error {
	// Only the coordinator knows that a job was not admitted. If it is down, the agents may have the job.
	filter := &gridv1.JobFilter{Families: [][]byte{id[:]}}
	err := s.jobs.LoadAdmitted(ctx, filter)
	if err != nil {
		if err := s.jobs.Load(ctx, filter); err != nil {
			return err
		}
	}
	if job, unknown := s.jobs.Store.Job(id); unknown == nil {
		_, err = s.publisher.Cancel(ctx, job)
	}
	return err
}
