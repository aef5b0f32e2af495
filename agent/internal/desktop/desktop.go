// Package desktop lets the owner see and pause work without a terminal: through menu entries, and a tray icon on Windows.
package desktop

import (
	"context"
	"time"

	"idlegrid/agent/internal/owner"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	title       = "Idle grid"
	callTimeout = 10 * time.Second
)

// Action is a menu item.
type Action struct {
	Name  string // the argument of "gridagent desktop"
	Label string
	// Do returns a message for the owner, or nothing if the effect is visible.
	Do func(context.Context, gridv1.OwnerClient) (string, error)
}

// Actions returns the menu items in order.
func Actions() []Action {
	return []Action{
		{"status", "Show status", status},
		{"panel", "Open the panel", openPanel},
		{"pause-hour", "Pause for 1 hour", pauseUntil(func() int64 { return time.Now().Add(time.Hour).UnixMilli() })},
		{"pause-tomorrow", "Pause until tomorrow", pauseUntil(func() int64 { return owner.Tomorrow(time.Now()).UnixMilli() })},
		{"pause", "Pause until I resume", pauseUntil(func() int64 { return 0 })},
		{"resume", "Resume", resume},
	}
}

func status(ctx context.Context, c gridv1.OwnerClient) (string, error) {
	look, err := c.Look(ctx, &gridv1.LookRequest{Brief: true})
	return summary(look), err
}

func summary(look *gridv1.LookReply) string {
	if look.GetState() == owner.Working {
		return "Working on " + look.GetWhy()
	}
	return look.GetWhy()
}

func openPanel(ctx context.Context, c gridv1.OwnerClient) (string, error) {
	reply, err := c.Panel(ctx, &gridv1.PanelRequest{})
	if err != nil {
		return "", err
	}
	if err := program.Browse(reply.GetUrl()); err != nil {
		return "", jobs.Errorf(jobs.Unsupported, "cannot open a browser: %w", err)
	}
	return "", nil
}

func pauseUntil(endMs func() int64) func(context.Context, gridv1.OwnerClient) (string, error) {
	return func(ctx context.Context, c gridv1.OwnerClient) (string, error) {
		reply, err := c.Pause(ctx, &gridv1.PauseRequest{UntilMs: endMs()})
		if end := reply.GetUntilMs(); end != 0 {
			return "Paused until " + program.Moment(end).Format("Mon 15:04"), err
		}
		return "Paused until you resume", err
	}
}

func resume(ctx context.Context, c gridv1.OwnerClient) (string, error) {
	_, err := c.Resume(ctx, &gridv1.ResumeRequest{})
	return "Resumed: work runs when the policy allows it", err
}

// Run performs the action. The message describes its result or its failure.
func (a Action) Run(ctx context.Context, c gridv1.OwnerClient) (message string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if message, err = a.Do(ctx, c); err != nil {
		err = rpc.FromStatus(err)
		message = explain(err)
	}
	return message, err
}

func explain(err error) string {
	if jobs.KindOf(err) == jobs.Unavailable {
		return "The grid agent is not running or does not answer"
	}
	return "Error: " + err.Error()
}
