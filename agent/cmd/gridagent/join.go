package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/agent/service"
	"idlegrid/jobs"
)

func newJoin() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join TOKEN",
		Short: "Join a grid with a token",
		Long: "join creates a key on this machine and has the coordinator certify it. If the machine has joined the token's grid\n" +
			"already, join succeeds and changes nothing, unless its key was revoked. TOKEN - reads the token from standard input,\n" +
			"which keeps it out of the process list.",
		Example: "  gridagent join grid1.eyJ...\n  gridagent join - <token",
		Args:    cobra.ExactArgs(1),
	}
	state := program.StateFlag(cmd, "agent")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		token, err := program.Token(os.Stdin, args[0])
		if err != nil {
			return err
		}
		id, err := join(cmd.Context(), *state, token)
		if jobs.KindOf(err) == jobs.Exists {
			if id, err = confirmJoined(cmd.Context(), *state, token, err); err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "already joined this grid as %s agent %s; nothing changed\n", id.Caller().Class, id.ID().Short())
			}
			return err
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "joined as %s agent %s; %s\n", id.Caller().Class, id.ID().Short(), program.HowToStart("gridagent", *state))
		return nil
	}
	return cmd
}

// confirmJoined returns the identity of a state folder that belongs to an agent of the token's grid, and otherwise refusal.
// It fails if the agent is locked out. The token is not sent, so it may be used up or expired.
func confirmJoined(ctx context.Context, state, text string, refusal error) (*identity.Identity, error) {
	token, err := identity.ParseToken(text)
	if err != nil {
		return nil, err
	}
	id, err := node.WhoIs(state)
	if err != nil || id.Caller().Role != peer.Agent {
		return nil, refusal
	}
	if jobs.DigestOf(id.Root) != token.Root {
		return nil, jobs.WithHint(fmt.Errorf("%w, and this token is for another grid", refusal), "run `gridagent leave` first, or name another folder with --state")
	}
	if _, err := node.LoadRevocations(os.DirFS(state), id.Root); err != nil {
		return nil, err
	}
	return id, node.CheckLockout(ctx, state)
}

// join enrols this machine. On failure it removes a folder that it created, unless the folder has a key to retry with.
func join(ctx context.Context, state, token string) (*identity.Identity, error) {
	token, err := program.Token(os.Stdin, token)
	if err != nil {
		return nil, err
	}
	details, err := agent.Details()
	if err != nil {
		return nil, err
	}
	_, missing := os.Stat(state)
	dir, err := program.MakeState(state)
	if err != nil {
		return nil, err
	}
	id, _, err := node.EnrolAgent(ctx, dir, token, details)
	if err == nil {
		err = service.KeepOwner(dir)
	}
	if err := errors.Join(err, dir.Close()); err != nil {
		if errors.Is(missing, fs.ErrNotExist) {
			_ = os.Remove(state) // fails if there is a key
		}
		return nil, err
	}
	return id, nil
}
