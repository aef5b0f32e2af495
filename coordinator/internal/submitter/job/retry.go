package job

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// retrySuffix distinguishes the name of a retry, so that the plain name still means the original job.
const retrySuffix = "-retry"

// maxRetryAttempts bounds how often Retry starts over because another retry of the job was admitted first.
const maxRetryAttempts = 4

// Limits are new limits for retried units. A zero value keeps the limit of the previous run.
type Limits struct {
	Memory  uint64 // bytes
	Timeout time.Duration
}

// apply gives a retry these limits, and otherwise those of the last run.
func (l Limits) apply(retry, last *manifest.Manifest) {
	retry.Memory, retry.MemoryCeiling = last.Memory, last.MemoryCeiling
	if l.Memory != 0 {
		retry.Memory, retry.MemoryCeiling = l.Memory, 0
	}
	retry.Timeout, retry.TimeoutIsDefault = last.Timeout, last.TimeoutIsDefault
	if l.Timeout != 0 {
		retry.Timeout, retry.TimeoutIsDefault = l.Timeout, false
	}
}

// RetryCommand returns gridctl retry with the flags that double each limit which one of the failed units has exceeded.
func (j *Job) RetryCommand(failures []jobs.Failure) string {
	exceeded := func(kind jobs.FailureKind) bool {
		return slices.ContainsFunc(failures, func(f jobs.Failure) bool { return f.Kind == kind && !ledger.IsStopped(f) })
	}
	runs, command := j.Runs(), "gridctl retry "+j.ID().Short()
	last := runs[len(runs)-1].Manifest
	if timeout := min(2*last.Timeout, manifest.MaxTimeout); exceeded(jobs.FailureTimeout) && timeout > last.Timeout && !last.TimeoutIsDefault {
		command += " --unit-timeout " + timeout.String()
	}
	if memory, ok := raisedMemory(last, failures); ok && exceeded(jobs.FailureMemory) {
		command += fmt.Sprintf(" --memory %dMiB", max(1, memory>>20))
	}
	return command
}

// raisedMemory returns twice the memory that the failed units had, and whether a job may have that. If their limit has grown, only
// their failures name it, and only the submitter can read those of a confidential job.
func raisedMemory(last *manifest.Manifest, failures []jobs.Failure) (memory uint64, ok bool) {
	if !last.MemoryGrows() {
		return 2 * last.Memory, last.IsNative() || 2*last.Memory <= manifest.MaxMemory
	}
	var had uint64
	for _, f := range failures {
		if limit, known := f.ExceededMemory(); known {
			had = max(had, limit)
		}
	}
	return min(2*had, last.MemoryCeiling), had > 0 && had < last.MemoryCeiling
}

// Retry submits a run with the job's failed units, or several if their list does not fit into one manifest. It returns the runs that
// were admitted, even after an error, and none if no unit has failed or another retry has them all.
func (j *Job) Retry(ctx context.Context, limits Limits) (admitted []records.Job, err error) {
	id := j.ID().Short()
	if !j.IsOwn() {
		return nil, jobs.Errorf(jobs.Denied, "only the submitter of job %s can retry it", id)
	}
	if state := j.Ended(); state != "" {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Expired, "job %s is %s and cannot be retried", id, state), "submit its job.yaml again")
	}
	for range maxRetryAttempts {
		more, submitErr := j.submitRetries(ctx, limits)
		admitted = append(admitted, more...)
		if len(more) == 0 && jobs.KindOf(submitErr) != jobs.Exists {
			return admitted, submitErr
		}
		if err = j.inheritControl(ctx, more); err != nil || jobs.KindOf(submitErr) != jobs.Exists {
			return admitted, errors.Join(submitErr, err)
		}
	}
	return admitted, jobs.WithHint(jobs.Errorf(jobs.Unavailable, "other commands keep retrying job %s", id), "try again")
}

// inheritControl reloads the job, and passes on a hold or priority that it was given while its retries were being submitted.
func (j *Job) inheritControl(ctx context.Context, retries []records.Job) error {
	original, err := j.client.Publisher.ReloadJob(ctx, j.original)
	if err != nil {
		return err
	}
	want := original.Control()
	for _, retry := range retries {
		if have := retry.Control(); have.Held == want.Held && have.Priority == want.Priority {
			continue
		}
		if err := j.client.Publisher.ChangeControl(ctx, retry.ID, func(c *record.Control) { c.Held, c.Priority = want.Held, want.Priority }); err != nil {
			return err
		}
	}
	return nil
}

// currentRuns is Runs with the original's latest known settings.
func (j *Job) currentRuns() (runs []records.Job, err error) {
	runs = j.Runs()
	runs[0], err = j.client.Jobs.Store.Job(j.ID())
	return runs, err
}

// submitRetries returns an error of kind jobs.Exists if the coordinator knows another retry of the same units.
func (j *Job) submitRetries(ctx context.Context, limits Limits) (admitted []records.Job, err error) {
	runs, err := j.currentRuns() // before the units are read, which then covers all of these runs
	if err != nil {
		return nil, err
	}
	var failed []uint64
	err = j.EachUnit(ctx, func(number uint64, u Unit) {
		if u.Status == ledger.Failed {
			index, _ := j.submittedRange(number, number)
			failed = append(failed, index)
		}
	})
	if err != nil || len(failed) == 0 {
		return nil, err
	}
	if id := j.ID().Short(); runs[0].Control().Held { // A new run cannot be held before its first units start.
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "job %s is held and cannot be retried", id), "gridctl release %s", id)
	}
	template := rerunTemplate(runs, retrySuffix)
	limits.apply(template, runs[len(runs)-1].Manifest)
	if err := preflight.FitDefaultLimits(ctx, j.client.Conn, template); err != nil { // The operator may have changed the maximums.
		return nil, err
	}
	payloads, err := encodeReruns(failed, func(units []uint64) *manifest.Manifest { return template.RerunOf(j.ID(), units) })
	if err != nil {
		return nil, err
	}
	files, err := submitting.SourcesInPool(ctx, j.client.Files, j.original)
	if err != nil {
		return nil, err
	}
	for _, payload := range payloads {
		if _, err := j.client.Submitter.Submit(ctx, payload, files, submitting.Options{KnownRuns: runs}); err != nil {
			return admitted, err
		}
		retry, err := j.client.Jobs.Store.Job(jobs.JobID(jobs.DigestOf(payload)))
		if err != nil {
			return admitted, err
		}
		admitted = append(admitted, retry)
	}
	return admitted, nil
}

// rerunTemplate returns the original manifest with the name, time and priority of the next retry or check. It expires with the original.
func rerunTemplate(family []records.Job, suffix string) *manifest.Manifest {
	m, last := *family[0].Manifest, family[len(family)-1].Manifest
	m.Name = m.Name[:min(len(m.Name), manifest.MaxName-len(suffix))] + suffix
	m.Priority = family[0].Control().Priority
	m.MaxFailures = 0 // A hold would leave units open, where no further retry could take them.
	// A strictly later time orders the retries, and gives two otherwise equal ones different IDs.
	m.Created = time.Unix(max(time.Now().Unix(), last.Created.Unix()+1), 0).UTC()
	return &m
}

// encodeReruns halves the list of units until each part fits into a manifest.
func encodeReruns(units []uint64, rerun func([]uint64) *manifest.Manifest) ([][]byte, error) {
	payload, err := rerun(units).Encode()
	if err == nil || len(units) == 1 {
		return [][]byte{payload}, err
	}
	first, err := encodeReruns(units[:len(units)/2], rerun)
	if err != nil {
		return nil, err
	}
	second, err := encodeReruns(units[len(units)/2:], rerun)
	return append(first, second...), err
}
