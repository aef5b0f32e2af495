package main

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// tokenView is a token in the output of token list.
type tokenView struct {
	ID      string    `json:"id"`
	Role    string    `json:"role"` // empty: unknown
	Class   string    `json:"class"`
	Owner   string    `json:"owner"`
	Uses    int       `json:"uses"`
	Used    int       `json:"used"`
	Expires time.Time `json:"expires"`
	State   string    `json:"state"` // active, used or revoked
	Keys    []string  `json:"keys"`  // that have joined with it
	Mail    string    `json:"mail,omitempty"`
}

func viewOfToken(t *gridv1.TokenState) tokenView {
	v := tokenView{
		ID: t.GetId(), Role: roleName(t.GetRole()), Class: peer.Class(t.GetClass()).String(), Owner: t.GetOwner(), Uses: int(t.GetUses()), Used: len(t.GetKeys()),
		Expires: time.Unix(t.GetExpires(), 0), State: "active", Keys: []string{}, Mail: t.GetMail(),
	}
	if t.GetRevoked() {
		v.State = "revoked"
	} else if v.Used >= v.Uses {
		v.State = "used"
	}
	for _, key := range t.GetKeys() {
		if len(key) > 0 {
			v.Keys = append(v.Keys, hex.EncodeToString(key))
		}
	}
	return v
}

func newTokenList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the tokens that have not expired",
		Long:    "List the tokens that have not expired. -o wide adds the keys that joined with each. The coordinator must be running.",
		Example: "  gridcoordinator token list",
		Args:    cobra.NoArgs,
	}
	state, format := program.StateFlag(cmd, "coordinator"), program.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		reply, err := callTokens(cmd.Context(), *state, gridv1.TokensClient.List, &gridv1.TokenListRequest{})
		if err != nil {
			return err
		}
		views := make([]tokenView, 0, len(reply.GetTokens()))
		for _, t := range reply.GetTokens() {
			views = append(views, viewOfToken(t))
		}
		return program.Show(cmd.OutOrStdout(), *format, views, tokenSheet(views, *format == program.FormatWide))
	}
	return cmd
}

func tokenSheet(views []tokenView, wide bool) *program.Sheet {
	header := []string{"ID", "ROLE", "CLASS", "OWNER", "USED", "EXPIRES", "STATE"}
	if wide {
		header = append(header, "KEYS")
	}
	var rows [][]string
	for _, v := range views {
		keys := lists.Map(v.Keys, shortID)
		rows = append(rows, []string{
			shortID(v.ID), v.Role, v.Class, v.Owner, fmt.Sprintf("%d/%d", v.Used, v.Uses),
			wording.ZonedMinute(v.Expires), v.State, strings.Join(keys, " "),
		})
	}
	return listSheet("tokens", header, rows)
}

func newTokenRevoke() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke ID",
		Short: "Make a token unusable",
		Long: "Make a token unusable. ID is shown by token list; the token itself works too, and - reads it from standard input.\n" +
			"Machines and people that have joined with it stay in the grid: revoke --token removes them too.\nThe coordinator must be running.",
		Example: "  gridcoordinator token revoke K7QD2MXA",
		Args:    cobra.ExactArgs(1),
	}
	state := program.StateFlag(cmd, "coordinator")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, err := program.Token(cmd.InOrStdin(), args[0])
		if err != nil {
			return err
		}
		t, err := callTokens(cmd.Context(), *state, gridv1.TokensClient.Revoke, &gridv1.TokenRequest{Token: name})
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "revoked token %s after %d of %s; keys that joined with it stay valid\n",
			shortID(t.GetId()), len(t.GetKeys()), program.Count(t.GetUses(), "use"))
		return err
	}
	return cmd
}
