package ctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

const (
	// failureLines is the number of lines shown from the end of a failed unit's error output.
	failureLines = 15
	// failureDelay is how long a job whose errors are replayed must continue after its first failure to show that early.
	failureDelay = 10 * time.Second
)

// notices finds what a person who waits for jobs should see at once: an unreachable grid, the first failure, why a job is held up,
// and its long and restarted units. The zero value is ready for use.
type notices struct {
	waitOptions
	reasons  map[jobs.JobID]notice.Notice // last shown
	searches map[jobs.JobID]failureSearch
	stall    gridclient.Stall
	outage   gridclient.OutageNotice
	timings  map[jobs.JobID]*timing.Filter
	failedAt time.Time // when a failed run was first seen
}

// failureSearch is the last search for a job's first failure. It finds none if the units were stopped, or have succeeded since.
type failureSearch struct {
	failedRuns, failedUnits uint64
	found                   bool
}

// isOutdated reports whether to search again. That reads all of the job's reports, so not every failed run is reason enough.
func (f failureSearch) isOutdated(s gridclient.Status) bool {
	return !f.found && s.FailedRuns > f.failedRuns && (s.FailedRuns > 2*f.failedRuns || s.Failed > f.failedUnits)
}

// next returns the lines to print after a poll.
func (n *notices) next(ctx context.Context, all []job.Status) (lines []notice.Notice) {
	if n.reasons == nil {
		n.reasons, n.searches = map[jobs.JobID]notice.Notice{}, map[jobs.JobID]failureSearch{}
		n.timings = map[jobs.JobID]*timing.Filter{}
	}
	var done uint64
	for _, s := range all {
		done += s.Done()
		if text := n.outage.Next(s.Runs); text != "" {
			lines = append(lines, notice.Infof("%s", text))
		}
	}
	if n.stall.Due(done) {
		job.Explain(ctx, all)
	}
	for _, s := range all {
		if s.FailedRuns > 0 && n.failedAt.IsZero() {
			n.failedAt = time.Now()
		}
		if n.searches[s.Job].isOutdated(s.Status) && n.isFailureDue(s.Status) {
			failure := firstFailure(ctx, s.Of)
			n.searches[s.Job] = failureSearch{failedRuns: s.FailedRuns, failedUnits: s.Failed, found: len(failure) > 0}
			if len(failure) > 0 {
				lines = append(lines, notice.Infof("%s", strings.Join(failure, "\n")))
			}
		}
		if n.giveUp != nil && n.giveUp(s.Status) {
			continue
		}
		if reason := waitReason(s.Status); reason.Text != "" && reason != n.reasons[s.Job] && !n.failsAtOnce(s.Status) {
			lines, n.reasons[s.Job] = append(lines, reason), reason
		}
		lines = append(lines, n.nextTimings(ctx, s)...)
	}
	return lines
}

// isFailureDue reports whether to show a job's first failure now. If the units' errors are printed at the end, a short job
// would show the same error twice.
func (n *notices) isFailureDue(s gridclient.Status) bool {
	if !n.replaysErrors {
		return !s.Complete()
	}
	return (s.State == gridclient.StateRunning || s.State == gridclient.StateHeld) && !s.Over() && time.Since(n.failedAt) >= failureDelay
}

// failsAtOnce reports whether a job whose errors are replayed is about to end because its first units have all failed. Its error explains the hold.
func (n *notices) failsAtOnce(s gridclient.Status) bool {
	return n.replaysErrors && s.State == gridclient.StateHeld && s.FailureLimit && !s.Stranded && s.Accepted == 0 && !n.isFailureDue(s)
}

func (n *notices) nextTimings(ctx context.Context, s job.Status) (lines []notice.Notice) {
	if n.timings[s.Job] == nil {
		n.timings[s.Job] = &timing.Filter{}
	}
	for _, t := range n.timings[s.Job].Fresh(s.TimingNotices(n.downloads != nil)) {
		values := n.unitName
		if values == nil {
			values = unitValues(ctx, s.Of)
		}
		if t.Kind == timing.Restarts {
			t.Hint += n.keyNote
		}
		lines = append(lines, timingNotice(s, t, values))
	}
	return lines
}

// firstFailure describes a unit whose last run failed, if there is one. A stop is no news to the user.
func firstFailure(ctx context.Context, j *job.Job) []string {
	var i uint64
	var u job.Unit
	err := j.EachUnit(ctx, func(number uint64, unit job.Unit) {
		if !u.Failure.Failed() && !ledger.IsStopped(unit.Failure) {
			i, u = number, unit
		}
	})
	if err != nil {
		return []string{"a unit failed, and its report cannot be read now: " + clean(err.Error())}
	}
	if !u.Failure.Failed() {
		return nil
	}
	lines := []string{fmt.Sprintf("first failure: unit %d of job %s: %s", i, j.ID().Short(), brief(u.Failure.String()))}
	if u.Status == ledger.Open {
		lines[0] += " (it will run again)"
	}
	outcome, err := j.Client().Outcome(ctx, *u.Run, u.Index, ledger.Try{Outcome: u.Outcome, Failure: u.Failure, From: u.From})
	if err != nil {
		return append(lines, "its error output cannot be fetched now: "+clean(err.Error()))
	}
	output := slices.Collect(strings.Lines(string(outcome.Stderr)))
	for _, line := range output[max(0, len(output)-failureLines):] {
		lines = append(lines, "  | "+brief(strings.TrimRight(line, "\r\n")))
	}
	return lines
}
