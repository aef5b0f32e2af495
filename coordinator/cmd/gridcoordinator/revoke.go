package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// revokeTimeout bounds the wait for the coordinator, which tells all agents.
const revokeTimeout = 30 * time.Second

func newRevoke() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke [KEY]",
		Short: "Permanently revoke the key of a machine or person",
		Long: "Permanently revoke the key of a machine or person, and rotate the gossip key. The coordinator must be running.\n" +
			"KEY is at least six digits of an ID from gridcoordinator keys.\n\n" +
			"Online agents reject the key immediately, others when they reconnect. Jobs submitted with the key are stopped, and its\n" +
			"results for active jobs are recomputed. A revoked machine needs an empty state folder and a token to join again.\n\n" +
			"--absent retires all machines that have been off for at least 30 days or a longer time, and keeps their results. The\n" +
			"coordinator does not record when a PC was on, so it may notice an absence up to two weeks late.",
		Example: "  gridcoordinator revoke 3fa94c21 --reason \"stolen on the train\"\n" +
			"  gridcoordinator revoke --owner alice\n" +
			"  gridcoordinator revoke --token K7QD2MXA\n" +
			"  gridcoordinator revoke --absent 60d --dry-run\n" +
			"  gridcoordinator revoke --list",
		Args: cobra.MaximumNArgs(1),
	}
	state := program.StateFlag(cmd, "coordinator")
	var req gridv1.RevokeRequest
	cmd.Flags().StringVar(&req.Owner, "owner", "", "revoke all known keys of this person or department")
	cmd.Flags().StringVar(&req.Token, "token", "", "revoke the token with this `ID`, even if it has expired, and all keys that joined with it")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "short explanation, which every machine receives")
	cmd.Flags().BoolVar(&req.Left, "left", false, "the machine was retired, not stolen: keep its results")
	absent := cmd.Flags().Duration("absent", 0, "revoke all machines that have been off for this `TIME`, such as 60d")
	dryRun := cmd.Flags().Bool("dry-run", false, "with --absent: only list the machines")
	list := cmd.Flags().Bool("list", false, "list the revoked keys")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			req.Key = args[0]
		}
		byAbsence := cmd.Flags().Changed("absent")
		switch err := checkRevoke(&req, len(args), *list, byAbsence); {
		case err != nil:
			return err
		case byAbsence:
			return revokeAbsent(cmd, *state, &gridv1.RevokeAbsentRequest{Seconds: int64(*absent / time.Second), DryRun: *dryRun, Reason: req.GetReason()})
		case *dryRun:
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--dry-run works only with --absent; nothing was revoked"), "gridcoordinator keys lists the keys of each owner and token")
		case *list:
			return listRevoked(cmd.OutOrStdout(), *state)
		}
		return revoke(cmd, *state, &req)
	}
	return cmd
}

// keyDigits is what a key may be named by.
var keyDigits = regexp.MustCompile(`^[0-9a-f]{6,64}$`)

func checkRevoke(req *gridv1.RevokeRequest, keys int, list, absent bool) error {
	choices := keys
	for _, is := range []bool{req.GetOwner() != "", req.GetToken() != "", list, absent} {
		if is {
			choices++
		}
	}
	switch {
	case choices != 1:
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "expected one of KEY, --owner NAME, --token ID, --absent TIME and --list"), "gridcoordinator revoke --help shows how it is called")
	case keys > 0:
		return checkKeyDigits(req.GetKey())
	}
	return nil
}

func checkKeyDigits(key string) error {
	if keyDigits.MatchString(key) {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%.80q is not a key ID: expected 6 to 64 digits of 0-9 and a-f", key),
		"`gridcoordinator keys` lists the IDs")
}

func revoke(cmd *cobra.Command, state string, req *gridv1.RevokeRequest) error {
	var reply *gridv1.RevokeReply
	err := node.WithControl(cmd.Context(), state, func(ctx context.Context, c gridv1.ControlClient) error {
		ctx, cancel := context.WithTimeout(ctx, revokeTimeout)
		defer cancel()
		var err error
		reply, err = c.Revoke(ctx, req)
		return err
	})
	if errors.Is(err, node.ErrNotRunning) {
		return jobs.WithHint(errNotRunning, "it tells the agents; %s", program.HowToStart("gridcoordinator", state))
	}
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if req.GetToken() != "" {
		fmt.Fprintf(out, "revoked the token, with which %s had joined\n", program.Count(len(reply.GetRevoked()), "known key"))
	}
	if len(reply.GetRevoked()) == 0 {
		return nil
	}
	for _, r := range reply.GetRevoked() {
		fmt.Fprintln(out, revokedLine(r))
	}
	fmt.Fprintln(out, notifiedLine(reply))
	return nil
}

func notifiedLine(reply *gridv1.RevokeReply) string {
	return fmt.Sprintf("told %d of %d agents that are on; the others are notified when they reconnect", reply.GetTold(), reply.GetAgents())
}

func revokedLine(r *gridv1.RevokedKey) string {
	line := "revoked "
	if r.GetBefore() {
		line = "revoked before: "
	}
	return line + describeKey(r.GetKey(), r.GetRole(), r.GetOwner())
}

// describeKey returns a text such as "submitter 3fa94c21 of alice", without the parts that are unknown.
func describeKey(key []byte, role gridv1.Role, owner string) string {
	id := fmt.Sprintf("%x", key)
	text := id[:min(8, len(id))]
	if role != gridv1.Role_ROLE_UNSPECIFIED {
		text = peer.Role(role).String() + " " + text
	}
	if owner != "" && owner != id {
		text += " of " + owner
	}
	return text
}

// listRevoked reads the state folder: the coordinator need not run.
func listRevoked(to io.Writer, state string) error {
	id, err := node.WhoIs(state)
	if err != nil {
		return err
	}
	dir, err := openState(state)
	if err != nil {
		return err
	}
	list, err := node.LoadRevocations(dir.FS(), id.Root)
	if err := errors.Join(err, dir.Close()); err != nil {
		return err
	}
	var rows [][]string
	for _, r := range list.All() {
		if !r.Filler {
			// Scripts split these rows, because the list has no JSON form.
			rows = append(rows, []string{r.Key.Short(), r.Since.Local().Format(time.DateTime), r.Reason})
		}
	}
	if len(rows) == 0 {
		_, err := fmt.Fprintln(to, "nothing was revoked")
		return err
	}
	sheet := &program.Sheet{}
	sheet.Table([]string{"KEY", "SINCE", "REASON"}, rows)
	return program.Show(to, program.FormatTable, nil, sheet)
}
