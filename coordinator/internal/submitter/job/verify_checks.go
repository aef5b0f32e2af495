package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/grace"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const (
	// checkSuffix ends the name of a job that verifies another.
	checkSuffix = "-verify"
	// maxLiveChecks keeps a verification well within the coordinator's limit on a submitter's live jobs.
	maxLiveChecks = 8
	// checkIdleTimeout is how long check jobs may go without a lease, unless PCs are busy with other jobs.
	checkIdleTimeout = 2 * time.Minute
)

var errChecksStalled = errors.New("no other PC took it")

// check is a job that runs a batch, or a part of one that is too large for a manifest.
type check struct {
	batch   int
	payload []byte
}

func (c check) id() jobs.JobID { return jobs.JobID(jobs.DigestOf(c.payload)) }

// checks returns the known manifests that verify the job.
func (j *Job) checks() []records.Job {
	return slices.DeleteFunc(j.client.Jobs.Store.UnarchivedJobs(), func(run records.Job) bool {
		return !run.Manifest.IsCheckOf(j.ID()) || run.Manifest.Submitter != j.original.Manifest.Submitter
	})
}

// Check implements verify.Grid.
func (v *verifier) Check(ctx context.Context, batches []verify.Batch) ([][]verify.Run, error) {
	template, err := v.checkTemplate(ctx)
	if err != nil {
		return nil, err
	}
	var checks []check
	for i, b := range batches {
		payloads, err := encodeReruns(b.Units, func(units []uint64) *manifest.Manifest { return template.CheckOf(v.job.ID(), units, b.Avoid) })
		if err != nil {
			return nil, err
		}
		for _, payload := range payloads {
			checks = append(checks, check{batch: i, payload: payload})
		}
	}
	runs := make([][]verify.Run, len(batches))
	for len(checks) > 0 {
		ran, err := v.runChecks(ctx, checks[:min(len(checks), maxLiveChecks)], runs)
		if err != nil {
			return nil, err
		}
		checks = checks[ran:]
	}
	v.updatePool(ctx)
	return runs, nil
}

// checkTemplate has the highest limits with which any of the job's units ran.
func (v *verifier) checkTemplate(ctx context.Context) (*manifest.Manifest, error) {
	family, err := v.job.currentRuns()
	if err != nil {
		return nil, err
	}
	m := rerunTemplate(append(family[:1:1], v.job.checks()...), checkSuffix)
	for _, run := range family {
		m.Memory, m.Timeout = max(m.Memory, run.Manifest.Memory), max(m.Timeout, run.Manifest.Timeout)
	}
	if err := preflight.FitDefaultLimits(ctx, v.job.client.Conn, m); err != nil {
		return nil, explainCheckRefusal(err)
	}
	return m, nil
}

// runChecks submits as many of the checks as the coordinator admits, adds their runs to those of their batches, and ends them.
func (v *verifier) runChecks(ctx context.Context, checks []check, runs [][]verify.Run) (ran int, err error) {
	finished := false
	defer func() { err = errors.Join(err, v.endChecks(context.WithoutCancel(ctx), checks, finished)) }()
	list, err := v.submitChecks(ctx, checks)
	if err != nil {
		return 0, err
	}
	if err = v.awaitChecks(ctx, list); err != nil && !errors.Is(err, errChecksStalled) {
		return 0, err
	}
	finished = err == nil
	for i, job := range list {
		whyOpen := errChecksStalled.Error()
		if !finished {
			whyOpen += v.obstacles(ctx, job)
		}
		found, err := v.collect(ctx, job, whyOpen)
		if err != nil {
			return 0, err
		}
		runs[checks[i].batch] = append(runs[checks[i].batch], found...)
	}
	return len(list), nil
}

// submitChecks submits at least the first of the checks, and stops at the submitter's limit of live jobs.
func (v *verifier) submitChecks(ctx context.Context, checks []check) (admitted []records.Job, err error) {
	if err := v.job.checkVerifiable(); err != nil { // It may have been cancelled meanwhile.
		return nil, err
	}
	for _, c := range checks {
		if err := v.submitCheck(ctx, c); jobs.KindOf(err) == jobs.Exhausted && len(admitted) > 0 {
			break
		} else if err != nil {
			return nil, explainCheckRefusal(err)
		}
		job, err := v.g.Jobs.Store.Job(c.id())
		if err != nil {
			return nil, err
		}
		admitted = append(admitted, job)
	}
	return admitted, nil
}

// submitCheck lets a call that is under way finish when ctx ends. Otherwise the coordinator could admit the job after endChecks
// has looked for it.
func (v *verifier) submitCheck(ctx context.Context, c check) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	extended, stop := grace.Extend(ctx, connection.CallTimeout)
	defer stop()
	_, err := v.g.Submitter.Submit(extended, c.payload, v.files, submitting.Options{})
	return err
}

// collect returns the runs of a check job.
func (v *verifier) collect(ctx context.Context, job records.Job, whyOpen string) (runs []verify.Run, err error) {
	if state := v.g.Progress.Ended(job.ID, job.Manifest.Expires); state == progress.StateCancelled || state == progress.StateExpired {
		return nil, jobs.Errorf(jobs.Expired, "job %s, which verifies job %s, is %s", job.ID.Short(), v.job.ID().Short(), state)
	}
	check := Of(v.g, job, Options{Observer: true})
	if err := check.Pull(ctx); err != nil {
		return nil, err
	}
	err = check.EachWindow(func(w *Window) error {
		found, err := v.fetchRuns(ctx, check, w, whyOpen)
		runs = append(runs, found...)
		return err
	})
	return runs, err
}

func explainCheckRefusal(err error) error {
	err = fmt.Errorf("submit the units that run again: %w", err)
	switch jobs.KindOf(err) {
	case jobs.Denied, jobs.Exhausted, jobs.Unsupported:
		return err // It has the coordinator's hint.
	default:
		return jobs.WithHint(err, "verify again; the coordinator must be running")
	}
}

// awaitChecks returns errChecksStalled if no PC takes the remaining units. A lease does not restart the timeout, only a report does:
// a PC that cannot start the program leases units again and again.
func (v *verifier) awaitChecks(ctx context.Context, list []records.Job) error {
	var idle time.Duration
	var mostReported float64
	var asked time.Time
	polled := time.Now()
	return v.g.Progress.Await(ctx, progress.WatchOptions{Runs: func() []records.Job { return list }}, func(poll progress.Poll) (over bool, _ error) {
		all := poll.Statuses
		if v.options.Progress != nil {
			v.options.Progress(poll)
		}
		if poll.Unreachable { // The checks may be running, although this computer cannot see them.
			idle, polled = 0, time.Now()
			return poll.Over(), nil
		}
		leased, reported := false, 0.0
		for _, s := range all {
			leased, reported = leased || s.Open > 0 && s.Lent > 0, reported+float64(s.Done())+s.Spent
		}
		if reported > mostReported {
			idle, mostReported = 0, reported
		} else if !leased {
			idle += min(time.Since(polled), connection.RefreshEvery) // This PC may have been suspended.
		}
		if polled = time.Now(); leased || idle < waiting.ExplainAfter || time.Since(asked) < connection.RefreshEvery {
			return poll.Over(), nil
		}
		codes := v.obstacleCodes(ctx, list, all)
		if asked = time.Now(); slices.Contains(codes, "other_job") {
			idle = 0
		}
		if idle >= checkIdleTimeout || len(codes) > 0 && !slices.ContainsFunc(codes, mayPass) {
			return false, errChecksStalled
		}
		return poll.Over(), nil
	})
}

// obstacleCodes returns the codes of what keeps PCs from the open checks, or none if the coordinator cannot be asked.
func (v *verifier) obstacleCodes(ctx context.Context, list []records.Job, all []progress.Status) (codes []string) {
	explanations, err := waiting.Explanations(ctx, v.g.Conn, list)
	for i := 0; err == nil && i < len(list); i++ {
		if all[i].Over() {
			continue
		}
		for _, r := range explanations[i].Reasons {
			codes = append(codes, r.Code)
		}
		if explanations[i].Offline.Wakeable() {
			codes = append(codes, "asleep")
		}
	}
	return codes
}

// mayPass reports whether an obstacle can end without anyone's help.
func mayPass(code string) bool {
	return !slices.Contains([]string{"version", "platform", "native_off", "sandbox", "scripts", "region", "policy", "group"}, code)
}

// obstacles continues a sentence with what keeps PCs from a check job, if the coordinator knows.
func (v *verifier) obstacles(ctx context.Context, job records.Job) string {
	all, err := waiting.Explanations(ctx, v.g.Conn, []records.Job{job})
	if err != nil {
		return ""
	}
	others := slices.DeleteFunc(all[0].Reasons, func(r why.Reason) bool { return r.Code == "policy" || r.Code == "none" }) // Avoided PCs give "policy".
	if len(others) == 0 {
		return ""
	}
	return ": " + why.Summary(others)
}

// endChecks seals or cancels those of the checks that were admitted.
func (v *verifier) endChecks(ctx context.Context, checks []check, finished bool) (err error) {
	end := v.g.Publisher.Seal
	if !finished {
		end = v.g.Publisher.Cancel
		_, err = v.g.Publisher.ReloadJob(ctx, v.job.original) // A submission that failed may have been admitted.
	}
	for _, c := range checks {
		job, unknown := v.g.Jobs.Store.Job(c.id())
		if unknown != nil || v.g.Progress.Ended(job.ID, job.Manifest.Expires) != "" {
			continue
		}
		if _, endErr := end(ctx, job); endErr != nil {
			err = errors.Join(err, fmt.Errorf("end job %s, which verified job %s: %w", job.ID.Short(), v.job.ID().Short(), endErr))
		}
	}
	_, reloadErr := v.g.Publisher.ReloadJob(ctx, v.job.original) // so that this client knows that they have ended
	return cmp.Or(err, reloadErr)
}
