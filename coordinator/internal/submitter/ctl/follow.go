package ctl

import (
	"context"
	"slices"
	"time"

	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// longWait is how long a command waits before it says that the computer may be switched off.
const longWait = 30 * time.Second

// waitDisplay shows the progress of jobs and their notices during a wait, and that of the download once they are over.
type waitDisplay struct {
	app          *app
	downloads    *gridclient.Meter // nil if nothing is downloaded
	quiet        bool              // no progress, because the units' output is printed meanwhile
	notices      notices
	leaveNoteDue time.Time // when to say that the computer may be switched off; zero if it was said, or is not true

	bar       *progress // nil while none is shown
	pace      pace.Pace // outlasts the bar, which each notice ends
	stopBytes func()    // nil while no download is shown
	state     string    // of the first job
	stranded  bool      // likewise
	over      bool

	furthest progressState // of the bar, since the jobs got their last run
	runs     int
}

func (a *app) newWaitDisplay(j *job.Job, o resultsOptions) *waitDisplay {
	w := &waitDisplay{app: a, downloads: &j.Client().Downloads, quiet: o.Follow, notices: notices{collecting: true, oneLine: a.oneLine}}
	if !o.Wait {
		w.showDownload()
	}
	if a.claim != nil {
		w.leaveNoteDue = time.Now().Add(longWait)
	}
	return w
}

func (w *waitDisplay) update(ctx context.Context, s job.Status) { w.updateAll(ctx, []job.Status{s}) }

func (w *waitDisplay) updateAll(ctx context.Context, all []job.Status) {
	if lines := w.notices.next(ctx, all); len(lines) > 0 && ctx.Err() == nil {
		w.close()
		for _, line := range lines {
			w.app.notify(line)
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
		w.bar = w.app.startProgress("agent", &w.pace)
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
	w.app.say("you may switch this computer off now, and get the results later with: %s", w.app.resumeCommand(w.app.claim.Job))
}

func (w *waitDisplay) showDownload() {
	if w.downloads != nil && !w.quiet {
		w.stopBytes = w.app.showBytes("downloading", w.downloads.Bytes)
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

// verdict prints the outcome of jobs that are over, and returns an error if one is not complete. A retry does not count beside its
// original, whose counts include it.
func (a *app) verdict(all []job.Status) error {
	incomplete := 0
	for _, s := range all {
		a.say("job %s %s", s.Job.Short(), sentence(s.Status))
		covers := func(other job.Status) bool { return s.Of.IsRetry() && other.Job == s.Of.ID() }
		if !s.Complete() && !slices.ContainsFunc(all, covers) {
			incomplete++
		}
	}
	if incomplete == 0 {
		return nil
	}
	err := jobs.Errorf(jobs.Internal, "%d of %s not complete", incomplete, count(len(all), "job"))
	if len(all) == 1 {
		err = jobs.Errorf(jobs.Internal, "job %s is not complete", all[0].Job.Short())
	}
	return &incompleteError{err}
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
		text += count(s.Units, "unit") + " accepted"
	default:
		text += doneText(s) + " units accepted"
	}
	if s.Failed > 0 {
		text += ", " + count(s.Failed, "unit") + " failed"
	}
	return text + ", results kept until " + untilText(s.Expires)
}
