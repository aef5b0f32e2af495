package deliver

import (
	"context"
	"io/fs"
	"os"
	"syscall"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/results"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestDeliveredStage(t *testing.T) {
	const none, held, ended = gridv1.MailStage_MAIL_STAGE_UNSPECIFIED, gridv1.MailStage_MAIL_STAGE_HELD, gridv1.MailStage_MAIL_STAGE_ENDED
	complete := collect.Result{State: progress.StateDone, Rows: results.NewRows(0)}
	closedPipe := &fs.PathError{Op: "write", Path: os.Stdout.Name(), Err: syscall.EPIPE}
	for name, c := range map[string]struct {
		report   Report
		err      error
		stranded bool
		want     gridv1.MailStage
	}{
		"without a seal":          {Report{Stage: Finished, Result: complete, Steps: Steps{Seal: SealAsk}}, nil, false, ended},
		"before a seal":           {Report{Stage: Finished, Result: complete, Steps: Steps{Seal: SealSoon}}, nil, false, none},
		"a verdict prevents it":   {Report{Stage: Verifying, Result: complete, Steps: Steps{Seal: SealSoon}}, ErrNotVerified, false, ended},
		"interrupted verifying":   {Report{Stage: Verifying, Result: complete}, context.Canceled, false, none},
		"piped into head":         {Report{Stage: Exporting, Result: complete, Steps: Steps{Seal: SealSoon}}, closedPipe, false, ended},
		"head ends the wait":      {Report{Stage: Filling}, closedPipe, false, none},
		"failed units":            {Report{Stage: Finished, Result: collect.Result{State: progress.StateIncomplete}}, nil, false, ended},
		"results on sleeping PCs": {Report{Stage: Finished, Result: collect.Result{State: progress.StateDone, Undelivered: context.Canceled}}, nil, false, none},
		"still running":           {Report{Stage: Finished, Result: collect.Result{State: progress.StateRunning}}, nil, false, none},
		"held":                    {Report{Stage: Finished, Result: collect.Result{State: progress.StateHeld}}, nil, false, held},
		"stranded":                {Report{Stage: Finished, Result: collect.Result{State: progress.StateRunning}}, nil, true, ended},
		"cancelled":               {Report{Stage: Finished, Result: collect.Result{State: progress.StateCancelled}}, nil, true, none},
	} {
		if got := (&delivery{Report: &c.report}).deliveredStage(c.err, c.stranded, time.Second); got != c.want {
			t.Errorf("%s: %v, expected %v", name, got, c.want)
		}
	}
	peek := &delivery{Report: &Report{Stage: Exporting, Result: complete}, options: Options{NoFolder: true}}
	if got := peek.deliveredStage(closedPipe, false, time.Second); got != none {
		t.Errorf("--concat piped into head saves nothing, but is reported as %v", got)
	}
}
