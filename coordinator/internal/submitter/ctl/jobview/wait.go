package jobview

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

// longWait is how long a command waits before it says that the computer may be switched off.
const longWait = 30 * time.Second

// WaitOptions configure a WaitDisplay. All are optional.
type WaitOptions struct {
	Downloads     *connection.Meter        // set if the results are downloaded during the wait
	Quiet         bool                     // no progress, because the units' output is printed meanwhile
	ResumeCommand string                   // set if the computer may be switched off
	ReplaysErrors bool                     // the command prints the units' errors when the job ends
	UnitName      func(unit uint64) string // names a unit in place of its parameters
	KeyNote       string                   // follows a hint that names a key of job.yaml
	// GiveUp reports whether it has ended the wait for a job, whose reason is then not shown.
	GiveUp func(progress.Status) bool
}

// WaitDisplay shows the progress of jobs and their notices during a wait, and that of the download once they are over.
type WaitDisplay struct {
	notices
	con          *console.Console
	leaveNoteDue time.Time // when to say that the computer may be switched off; zero if it was said, or is not true

	bar       *console.Progress // nil while none is shown
	pace      pace.Pace         // outlasts the bar, which each notice ends
	stopBytes func()            // nil while no download is shown
	State     string            // of the first job
	Stranded  bool              // likewise
	Over      bool
	furthest  console.ProgressState // of the bar, since the jobs got their last run
	runs      int
}

// NewWaitDisplay returns a display that shows nothing yet.
func NewWaitDisplay(con *console.Console, o WaitOptions) *WaitDisplay {
	w := &WaitDisplay{con: con, notices: notices{WaitOptions: o}}
	if o.ResumeCommand != "" {
		w.leaveNoteDue = time.Now().Add(longWait)
	}
	return w
}

// Update shows the status of one job.
func (w *WaitDisplay) Update(ctx context.Context, s job.Status) { w.UpdateAll(ctx, []job.Status{s}) }

// UpdateAll shows the status of several jobs in one bar.
func (w *WaitDisplay) UpdateAll(ctx context.Context, all []job.Status) {
	if lines := w.next(ctx, all); len(lines) > 0 && ctx.Err() == nil {
		w.Close()
		for _, line := range lines {
			w.con.Notify(line)
		}
	}
	var statuses []progress.Status
	runs := 0
	w.State, w.Stranded, w.Over = all[0].State, all[0].Stranded, true
	for _, s := range all {
		if w.Over = w.Over && s.Over(); s.State == progress.StateUnknown {
			return
		}
		statuses, runs = append(statuses, s.Status), runs+len(s.Runs.Runs)
	}
	w.noteLongWait()
	if w.bar == nil && !w.Over && !w.Quiet {
		w.Close()
		w.bar = w.con.StartProgress("agent", &w.pace)
	}
	if w.bar != nil {
		w.bar.Update(w.withoutSetback(GridProgress(statuses...), runs))
	}
	if w.Over && w.stopBytes == nil {
		w.Close()
		w.ShowDownload()
	}
}

// withoutSetback keeps the counts from going backwards while new stewards lack reports, or lost results are recomputed. A retry, which
// adds a run, does reopen units.
func (w *WaitDisplay) withoutSetback(s console.ProgressState, runs int) console.ProgressState {
	if runs == w.runs && s.Done < w.furthest.Done && !w.Over {
		s.Done, s.Failed = w.furthest.Done, w.furthest.Failed
	}
	w.furthest, w.runs = s, runs
	return s
}

func (w *WaitDisplay) noteLongWait() {
	if w.Over || w.leaveNoteDue.IsZero() || time.Now().Before(w.leaveNoteDue) {
		return
	}
	w.leaveNoteDue = time.Time{}
	w.Close()
	w.con.Infof("you may switch this computer off now, and get the results later with: %s", w.ResumeCommand)
}

// ShowDownload shows the progress of the download.
func (w *WaitDisplay) ShowDownload() {
	if w.Downloads != nil && !w.Quiet {
		w.stopBytes = w.con.ShowBytes("downloading", w.Downloads.Bytes)
	}
}

// Close ends the display. A later update starts it again.
func (w *WaitDisplay) Close() {
	if w.bar != nil {
		w.bar.Close()
	}
	if w.stopBytes != nil {
		w.stopBytes()
	}
	w.bar, w.stopBytes = nil, nil
}

// GridProgress adds up jobs that share a display. Their agents are mostly the same.
func GridProgress(all ...progress.Status) (sum console.ProgressState) {
	for _, s := range all {
		sum.Done, sum.Failed, sum.Total = sum.Done+min(s.Done(), s.Units), sum.Failed+s.Failed, sum.Total+s.Units
		sum.Workers, sum.Running, sum.Held = max(sum.Workers, s.Agents), sum.Running+s.Lent, sum.Held || s.State == progress.StateHeld
	}
	return sum
}

const (
	// failureLines is the number of lines shown from the end of a failed unit's error output.
	failureLines = 15
	// failureDelay is how long a job whose errors are replayed must continue after its first failure to show that early.
	failureDelay = 10 * time.Second
)

// notices finds what a person who waits for jobs should see at once: an unreachable grid, the first failure, why a job is held up,
// and its long and restarted units. The zero value is ready for use.
type notices struct {
	WaitOptions
	reasons  map[jobs.JobID]notice.Notice // last shown
	searches map[jobs.JobID]failureSearch
	stall    waiting.Stall
	outage   progress.OutageNotice
	timings  map[jobs.JobID]*timing.Filter
	failedAt time.Time // when a failed run was first seen
}

// failureSearch is the last search for a job's first failure. It finds none if the units were stopped, or have succeeded since.
type failureSearch struct {
	failedRuns, failedUnits uint64
	found                   bool
}

// isOutdated reports whether to search again. That reads all of the job's reports, so not every failed run is reason enough.
func (f failureSearch) isOutdated(s progress.Status) bool {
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
		if n.GiveUp != nil && n.GiveUp(s.Status) {
			continue
		}
		if reason := WaitReason(s.Status); reason.Text != "" && reason != n.reasons[s.Job] && !n.failsAtOnce(s.Status) {
			lines, n.reasons[s.Job] = append(lines, reason), reason
		}
		lines = append(lines, n.nextTimings(ctx, s)...)
	}
	return lines
}

// isFailureDue reports whether to show a job's first failure now. If the units' errors are printed at the end, a short job
// would show the same error twice.
func (n *notices) isFailureDue(s progress.Status) bool {
	if !n.ReplaysErrors {
		return !s.Complete()
	}
	return (s.State == progress.StateRunning || s.State == progress.StateHeld) && !s.Over() && time.Since(n.failedAt) >= failureDelay
}

// failsAtOnce reports whether a job whose errors are replayed is about to end because its first units have all failed. Its error explains the hold.
func (n *notices) failsAtOnce(s progress.Status) bool {
	return n.ReplaysErrors && s.State == progress.StateHeld && s.FailureLimit && !s.Stranded && s.Accepted == 0 && !n.isFailureDue(s)
}

func (n *notices) nextTimings(ctx context.Context, s job.Status) (lines []notice.Notice) {
	if n.timings[s.Job] == nil {
		n.timings[s.Job] = &timing.Filter{}
	}
	for _, t := range n.timings[s.Job].Fresh(s.TimingNotices(n.Downloads != nil)) {
		values := n.UnitName
		if values == nil {
			values = UnitValues(ctx, s.Of)
		}
		if t.Kind == timing.Restarts {
			t.Hint += n.KeyNote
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
		return []string{"a unit failed, and its report cannot be read now: " + console.Clean(err.Error())}
	}
	if !u.Failure.Failed() {
		return nil
	}
	lines := []string{fmt.Sprintf("first failure: %s of job %s: %s", timing.UnitName(i, UnitValues(ctx, j)), j.ID().Short(), console.Brief(u.Failure.String()))}
	if u.Status == ledger.Open {
		lines[0] += " (it will run again)"
	}
	outcome, err := j.Client().Files.Outcome(ctx, *u.Run, u.Index, ledger.Try{Outcome: u.Outcome, Failure: u.Failure, From: u.From})
	if err != nil {
		return append(lines, "its error output cannot be fetched now: "+console.Clean(err.Error()))
	}
	output := slices.Collect(strings.Lines(string(outcome.Stderr)))
	for _, line := range output[max(0, len(output)-failureLines):] {
		lines = append(lines, "  | "+console.Brief(strings.TrimRight(line, "\r\n")))
	}
	return lines
}
