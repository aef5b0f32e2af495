package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"idlegrid/agent/internal/local"
	"idlegrid/agent/internal/owner"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/quantity"
	gridv1 "idlegrid/proto/grid/v1"
)

// ownerTimeout bounds a question to the agent on this machine.
const ownerTimeout = 10 * time.Second

// askOwner calls f with a connection to the agent of a state folder, over the local socket that every user of this
// machine reaches. Who may not look into the folder may ask all the same.
func askOwner(ctx context.Context, state string, f func(context.Context, gridv1.OwnerClient) error) (err error) {
	if _, err := classOf(state); err != nil && jobs.KindOf(err) != jobs.Denied {
		return err
	}
	path := local.DefaultPath(state)
	cc, err := local.Dial(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cc.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	err = rpc.FromStatus(f(ctx, gridv1.NewOwnerClient(cc)))
	answered := cc.GetState() == connectivity.Ready && ctx.Err() == nil // the state may come after the answer
	if jobs.KindOf(err) != jobs.Unavailable || answered || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	return unreached(state, path, err)
}

type ownerMethod[Request, Reply any] = func(gridv1.OwnerClient, context.Context, Request, ...grpc.CallOption) (Reply, error)

// callOwner is askOwner for a single call.
func callOwner[Request, Reply any](ctx context.Context, state string, method ownerMethod[Request, Reply], req Request) (reply Reply, err error) {
	err = askOwner(ctx, state, func(ctx context.Context, c gridv1.OwnerClient) (err error) {
		reply, err = method(c, ctx, req)
		return err
	})
	return reply, err
}

// unreached says why nobody answered.
func unreached(state, path string, err error) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrPermission) {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "reach the agent: %w", err), "run this as the agent's user")
	}
	if local.Listens(path) {
		return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "the agent does not answer, and its work may still be running"),
			"try again; if that does not help, restart the agent or this PC")
	}
	// Who may not look into the folder cannot tell, and learns that nobody listens.
	if runs, e := node.Running(state); e == nil && runs {
		return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "the agent runs but does not listen at %s: %w", path, err),
			"it may be starting or stopping; otherwise read its log")
	}
	return program.NotRunning(jobs.WithHint(jobs.Errorf(jobs.Unavailable, "the agent does not run"),
		"%s", program.HowToStart("gridagent", state)))
}

// newOwner returns the commands of the people at a PC.
func newOwner() []*cobra.Command {
	return []*cobra.Command{newWhy(), newPause(), newResume(), newStopJobs(), newHistory(), newPolicy(), newPanel(), newDesktop()}
}

const pauseWhen = "Without a time, the pause lasts until `gridagent resume`. Otherwise give a duration such as 90m, a time of day, or\n" +
	"`until tomorrow`, which means 06:00."

func newPause() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pause [DURATION | until HH:MM | until tomorrow]",
		Short: "Freeze all work on this machine",
		Long: "Freeze all work at once. Any logged-in user can pause, whatever the policy says.\n" +
			pauseWhen,
		Example: "  gridagent pause 1h\n  gridagent pause until tomorrow",
		Args:    cobra.MaximumNArgs(2),
	}
	state := program.StateFlag(cmd, "agent")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return pause(cmd, *state, args, "paused", gridv1.OwnerClient.Pause)
	}
	return cmd
}

func newStopJobs() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stop-jobs [DURATION | until HH:MM | until tomorrow]",
		Short: "Release all work on this machine at once, and pause",
		Long: "Release all work to other machines with its latest checkpoints, free its memory, and pause.\n" +
			pauseWhen,
		Example: "  gridagent stop-jobs\n  gridagent stop-jobs until 17:30",
		Args:    cobra.MaximumNArgs(2),
	}
	state := program.StateFlag(cmd, "agent")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return pause(cmd, *state, args, "all work is released; paused", gridv1.OwnerClient.StopJobs)
	}
	return cmd
}

func pause(cmd *cobra.Command, state string, args []string, said string, do ownerMethod[*gridv1.PauseRequest, *gridv1.PauseReply]) error {
	r, err := pauseOf(args, time.Now())
	if err != nil {
		return err
	}
	reply, err := callOwner(cmd.Context(), state, do, r)
	if err != nil {
		return err
	}
	until := "you resume it: gridagent resume"
	if at := reply.GetUntilMs(); at != 0 {
		until = program.Moment(at).Local().Format("Mon 2 Jan 15:04")
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s until %s\n", said, until)
	return nil
}

// pauseOf reads the words behind pause and stop-jobs.
func pauseOf(args []string, now time.Time) (*gridv1.PauseRequest, error) {
	r := &gridv1.PauseRequest{}
	switch {
	case len(args) == 0:
		return r, nil
	case len(args) == 2 && args[0] == "until":
		if args[1] == "tomorrow" {
			r.UntilMs = owner.Tomorrow(now).UnixMilli()
			return r, nil
		}
		if at, err := time.Parse("15:04", args[1]); err == nil {
			y, m, d := now.Date()
			day := time.Date(y, m, d, at.Hour(), at.Minute(), 0, 0, now.Location())
			if !day.After(now) {
				day = time.Date(y, m, d+1, at.Hour(), at.Minute(), 0, 0, now.Location())
			}
			r.UntilMs = day.UnixMilli()
			return r, nil
		}
	case !strings.Contains(args[0], ":"): // 17:30:00 is more likely a time of day.
		if d, err := quantity.ParseDuration(strings.Join(args, " ")); err == nil && d >= time.Second {
			r.ForMs = uint64(d.Milliseconds())
			return r, nil
		}
	}
	return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%.80q is not a valid pause time", strings.Join(args, " ")),
		"such as: 90m, 2h, until 17:30, until tomorrow, or nothing to pause until you resume")
}
