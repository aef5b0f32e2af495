package serve

import (
	"context"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/why"
)

type waitingEvent struct {
	messageEvent
	Held bool `json:"held,omitempty"`
}

// waitReporter sends the reason why a job makes no progress, whenever that changes.
type waitReporter struct {
	send func(message string, held bool)

	stall    waiting.Stall
	message  string // the last one sent
	activity activity
}

// activity is the part of a poll that makes an earlier reason stale when it changes.
type activity struct {
	finished    uint64
	agents      int
	held        bool
	unreachable bool
}

// update handles a poll. It returns the status, completed by job.Explain if that was due.
func (w *waitReporter) update(ctx context.Context, s job.Status) job.Status {
	now := activity{finished: s.Done(), agents: s.Agents, held: s.State == progress.StateHeld, unreachable: s.Runs.Unreachable}
	message, due := w.message, w.stall.Due(s.Done())
	switch {
	case now.held && s.Stranded:
		message = "the job cannot finish: " + why.StrandedReason
	case now.held:
		message = "the job is held; to continue it: gridctl release " + s.Job.Short()
	case now.unreachable:
		message = progress.UnreachableMessage
	case now.finished != w.activity.finished || w.activity.held || w.activity.unreachable:
		message = ""
	case due || message != "" && now.agents != w.activity.agents:
		all := []job.Status{s}
		job.Explain(ctx, all)
		s, message = all[0], all[0].Waiting
	}
	if w.activity = now; message != w.message && ctx.Err() == nil {
		w.message = message
		w.send(message, now.held)
	}
	return s
}
