package job

import (
	"context"
	"fmt"
	"slices"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/publish"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// ChangeControl changes the settings of the selected runs that are live. See publish.Publisher.ChangeControl.
func (j *Job) ChangeControl(ctx context.Context, change func(*record.Control)) error {
	if state := j.endOf(j.selected); state != "" {
		return jobs.Errorf(jobs.Denied, "job %s is %s", j.selected.ID.Short(), state)
	}
	if j.IsStranded() {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "cannot change job %s: %s", j.selected.ID.Short(), why.StrandedReason), why.StrandedRemedy)
	}
	// The original comes first: a simultaneous Retry then either copies its new settings or is listed below.
	if err := j.client.Publisher.ChangeControl(ctx, j.selected.ID, change); err != nil {
		return err
	}
	for _, retry := range j.liveRuns(j.selectedAmong(j.client.Jobs.Store.UnarchivedJobs())[1:]) {
		if err := j.client.Publisher.ChangeControl(ctx, retry.ID, change); err != nil {
			return fmt.Errorf("change its retry %s: %w", retry.ID.Short(), err)
		}
	}
	return nil
}

// IsStranded reports whether the job is encrypted only for machines that are revoked.
func (j *Job) IsStranded() bool {
	return why.IsStranded(j.selected.Manifest, j.client.Jobs.Store.Revoked())
}

// Seal allows the agents to delete the job. It neither verifies the job nor checks that it is complete; package deliver does.
func (j *Job) Seal(ctx context.Context) (publish.Delivery, error) {
	return j.end(ctx, j.client.Publisher.Seal)
}

// Cancel stops the selected runs permanently.
func (j *Job) Cancel(ctx context.Context) (publish.Delivery, error) {
	return j.end(ctx, j.client.Publisher.Cancel)
}

// end ends the original last, so that an interrupted command can be repeated.
func (j *Job) end(ctx context.Context, send func(context.Context, records.Job) (publish.Delivery, error)) (publish.Delivery, error) {
	if !j.IsRetry() {
		for _, check := range j.liveRuns(j.checks()) { // A killed gridctl has left them behind.
			if d, err := j.client.Publisher.Cancel(ctx, check); err != nil {
				return d, err
			}
		}
	}
	for _, retry := range j.liveRuns(j.selectedAmong(j.client.Jobs.Store.UnarchivedJobs())[1:]) {
		if d, err := send(ctx, retry); err != nil {
			return d, err
		}
	}
	return send(ctx, j.selected)
}

// Release allows the agents to delete packs before the job is sealed. Their results must be safely on this machine's disk.
func (j *Job) Release(ctx context.Context, packs []Pack) error {
	for _, run := range j.Runs() {
		var digests []jobs.Digest
		for _, p := range packs {
			if p.Run == run.ID {
				digests = append(digests, p.Blob.Digest)
			}
		}
		for part := range slices.Chunk(digests, record.MaxFetchedPacks) {
			fetched := record.Fetched{Job: run.ID, Packs: part}
			if _, err := j.client.Publisher.Publish(ctx, run, record.TypeFetched, fetched.Encode()); err != nil {
				return err
			}
		}
	}
	return nil
}
