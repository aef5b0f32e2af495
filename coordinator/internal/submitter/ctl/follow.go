package ctl

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// longWait is how long a command waits before it says that the computer may be switched off.
const longWait = 30 * time.Second

// waitOptions configure a waitDisplay. All are optional.
type waitOptions struct {
	downloads     *gridclient.Meter        // set if the results are downloaded during the wait
	quiet         bool                     // no progress, because the units' output is printed meanwhile
	resumeCommand string                   // set if the computer may be switched off
	replaysErrors bool                     // the command prints the units' errors when the job ends
	unitName      func(unit uint64) string // names a unit in place of its parameters
	keyNote       string                   // follows a hint that names a key of job.yaml
	// giveUp reports whether it has ended the wait for a job, whose reason is then not shown.
	giveUp func(gridclient.Status) bool
}

// waitDisplay shows the progress of jobs and their notices during a wait, and that of the download once they are over.
type waitDisplay struct {
	notices
	con          *Console
	leaveNoteDue time.Time // when to say that the computer may be switched off; zero if it was said, or is not true

	bar       *progress // nil while none is shown
	pace      pace.Pace // outlasts the bar, which each notice ends
	stopBytes func()    // nil while no download is shown
	state     string    // of the first job
	stranded  bool      // likewise
	over      bool
	furthest  progressState // of the bar, since the jobs got their last run
	runs      int
}

// newWaitDisplay returns a display that shows nothing yet.
func newWaitDisplay(con *Console, o waitOptions) *waitDisplay {
	w := &waitDisplay{con: con, notices: notices{waitOptions: o}}
	if o.resumeCommand != "" {
		w.leaveNoteDue = time.Now().Add(longWait)
	}
	return w
}

func (w *waitDisplay) update(ctx context.Context, s job.Status) { w.updateAll(ctx, []job.Status{s}) }

func (w *waitDisplay) updateAll(ctx context.Context, all []job.Status) {
	if lines := w.next(ctx, all); len(lines) > 0 && ctx.Err() == nil {
		w.close()
		for _, line := range lines {
			w.con.notify(line)
		}
	}
	var statuses []gridclient.Status
	runs := 0
	w.state, w.stranded, w.over = all[0].State, all[0].Stranded, true
	for _, s := range all {
		if w.over = w.over && s.Over(); s.State == gridclient.StateUnknown {
			return
		}
		statuses, runs = append(statuses, s.Status), runs+len(s.Runs.Runs)
	}
	w.noteLongWait()
	if w.bar == nil && !w.over && !w.quiet {
		w.close()
		w.bar = w.con.startProgress("agent", &w.pace)
	}
	if w.bar != nil {
		w.bar.Update(w.withoutSetback(gridProgress(statuses...), runs))
	}
	if w.over && w.stopBytes == nil {
		w.close()
		w.showDownload()
	}
}

// withoutSetback keeps the counts from going backwards while new stewards lack reports, or lost results are recomputed. A retry, which
// adds a run, does reopen units.
func (w *waitDisplay) withoutSetback(s progressState, runs int) progressState {
	if runs == w.runs && s.done < w.furthest.done && !w.over {
		s.done, s.failed = w.furthest.done, w.furthest.failed
	}
	w.furthest, w.runs = s, runs
	return s
}

func (w *waitDisplay) noteLongWait() {
	if w.over || w.leaveNoteDue.IsZero() || time.Now().Before(w.leaveNoteDue) {
		return
	}
	w.leaveNoteDue = time.Time{}
	w.close()
	w.con.say("you may switch this computer off now, and get the results later with: %s", w.resumeCommand)
}

func (w *waitDisplay) showDownload() {
	if w.downloads != nil && !w.quiet {
		w.stopBytes = w.con.showBytes("downloading", w.downloads.Bytes)
	}
}

// close ends what is shown. A later update starts it again.
func (w *waitDisplay) close() {
	if w.bar != nil {
		w.bar.Close()
	}
	if w.stopBytes != nil {
		w.stopBytes()
	}
	w.bar, w.stopBytes = nil, nil
}

// showVerdict prints the outcome of jobs that are over, and returns an error if one is not complete. A retry does not count beside its
// original, whose counts include it.
func showVerdict(con *Console, all []job.Status) error {
	incomplete := 0
	for _, s := range all {
		con.say("job %s %s", s.Job.Short(), sentence(s.Status))
		covers := func(other job.Status) bool { return s.Of.IsRetry() && other.Job == s.Of.ID() }
		if !s.Complete() && !slices.ContainsFunc(all, covers) {
			incomplete++
		}
	}
	if incomplete == 0 {
		return nil
	}
	err := jobs.Errorf(jobs.Internal, "%d of %s not complete", incomplete, program.Count(len(all), "job"))
	if len(all) == 1 {
		err = jobs.Errorf(jobs.Internal, "job %s is not complete", all[0].Job.Short())
	}
	return markIncomplete(err)
}

// sentence says what a job has come to, such as "(tour): 12 units accepted, results kept until 2027-01-31".
func sentence(s gridclient.Status) string {
	text := "(" + clean(s.Name) + "): "
	switch s.State {
	case gridclient.StateCancelled:
		return text + "cancelled"
	case gridclient.StateExpired:
		return text + "expired on " + untilText(s.Expires)
	case gridclient.StateSealed:
		return text + "sealed, its results were fetched"
	case gridclient.StateUnknown:
		return text + "no steward answers"
	case gridclient.StateDone:
		text += program.Count(s.Units, "unit") + " accepted"
	default:
		text += doneText(s) + " units accepted"
	}
	if s.Failed > 0 {
		text += ", " + program.Count(s.Failed, "unit") + " failed"
	}
	return text + ", results kept until " + untilText(s.Expires)
}
