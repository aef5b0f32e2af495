package deliver

import (
	"context"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/await"
	"idlegrid/jobs/notice"
	gridv1 "idlegrid/proto/grid/v1"
)

// heartbeatEvery must be well below the delays of package mailer.
const heartbeatEvery = time.Minute

// preventMail keeps the coordinator from sending mail about a job during its delivery. The returned function takes the delivery's
// error, and reports a job that needs no mail afterwards. A quick delivery that ends with a seal makes no call.
func (d *delivery) preventMail(ctx context.Context) (finish func(error)) {
	grid, ok := d.source.(Grid)
	if !ok || !d.description.Own || !d.description.Live || d.description.Partial != nil && !d.options.Partial {
		return func(error) {}
	}
	j, began := grid.Job, time.Now()
	beating, stop := context.WithCancel(ctx)
	subscribed := make(chan bool, 1)
	go func() { subscribed <- sendHeartbeats(beating, j) }()
	return func(err error) {
		stop()
		getsMail := <-subscribed
		stage := d.deliveredStage(err, j.IsStranded(), time.Since(began))
		if stage == gridv1.MailStage_MAIL_STAGE_UNSPECIFIED {
			return
		}
		// Most grids send no mails, so a coordinator that is off is worth a message only if this login is known to get them.
		if _, err := j.Client().ReportDelivery(ctx, j.Runs(), stage); err != nil && getsMail && d.hooks.Notify != nil {
			d.hooks.Notify(notice.Infof("you may get a needless mail about this job, because its delivery could not be recorded: %v", err))
		}
	}
}

// sendHeartbeats returns whether the login is known to get mails. It ends early if the login gets none.
func sendHeartbeats(ctx context.Context, j *job.Job) (known bool) {
	for tick := time.Tick(heartbeatEvery); ; {
		if !await.Next(ctx, tick) {
			return known
		}
		subscribed, err := j.Client().ReportDelivery(ctx, j.Runs(), gridv1.MailStage_MAIL_STAGE_UNSPECIFIED)
		if err != nil {
			continue // The next heartbeat is the retry.
		}
		if known = subscribed; !known {
			return false
		}
	}
}

// deliveredStage returns the stage to report, which is unspecified if the user still has to fetch the job, or if a seal follows. A hold
// counts as seen only at the end of a quick command, because the user of a longer one may have gone home.
func (d *delivery) deliveredStage(err error, stranded bool, took time.Duration) gridv1.MailStage {
	isFinal := d.IsFinal(err) || results.IsClosedOutput(err) && !d.options.NoFolder && d.IsFinal(nil)
	hasOpenUnits := d.State == progress.StateHeld || d.State == progress.StateRunning
	switch {
	case !isFinal, err == nil && d.Complete() && d.Steps.Seal.IsIntended():
	case d.State == progress.StateDone, d.State == progress.StateIncomplete, hasOpenUnits && stranded:
		return gridv1.MailStage_MAIL_STAGE_ENDED
	case d.State == progress.StateHeld && took < heartbeatEvery:
		return gridv1.MailStage_MAIL_STAGE_HELD
	}
	return gridv1.MailStage_MAIL_STAGE_UNSPECIFIED
}
