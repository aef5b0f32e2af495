package main

import (
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// keyView is a key in the output of keys. An empty field is unknown or does not apply.
type keyView struct {
	ID            string   `json:"id"`
	Role          string   `json:"role"`
	Class         string   `json:"class"`
	Owner         string   `json:"owner"`
	Host          string   `json:"host"`
	Tokens        []string `json:"tokens"`
	Joined        string   `json:"joined"`         // a date
	Address       string   `json:"address"`        // from which it joined
	CertifiedWeek string   `json:"certified_week"` // the date of a Monday
	State         string   `json:"state"`          // as in gridv1.ListedKey
	Mail          string   `json:"mail,omitempty"`
	MailOff       bool     `json:"mail_off,omitempty"`
}

func viewOfKey(k *gridv1.ListedKey) keyView {
	e := k.GetEntry()
	v := keyView{
		ID: hex.EncodeToString(k.GetId()), Role: roleName(e.GetRole()), Class: peer.Class(e.GetClass()).String(), Owner: e.GetOwner(), Host: k.GetHost(),
		Tokens: append([]string{}, e.GetTokens()...), Address: e.GetAddress(), State: k.GetState(), Mail: e.GetMail(), MailOff: e.GetMailOff(),
	}
	if e.GetJoined() != 0 {
		v.Joined = time.Unix(e.GetJoined(), 0).UTC().Format(time.DateOnly)
	}
	if e.GetCertifiedWeek() != 0 {
		v.CertifiedWeek = time.Unix(e.GetCertifiedWeek(), 0).UTC().Format(time.DateOnly)
	}
	return v
}

func newKeys() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "List the people and machines that have joined the grid",
		Long: "List the key of every person and machine that has joined the grid, with the token that it used. -o wide adds the\n" +
			"class, the address from which the key joined, the week of its latest certificate, and its mail address. The coordinator\n" +
			"must be running.\n\n" +
			"States:\n" +
			"  active          has access\n" +
			"  lapsed          did not renew within renew_within; needs gridcoordinator approve\n" +
			"  unregistered    is not in the register; needs approval, unless the coordinator lost its entry\n" +
			"  left-unrevoked  was given up; a copy works until its certificate expires\n" +
			"  left            was given up and revoked; its results count\n" +
			"  revoked         has no access; its results do not count",
		Example: "  gridcoordinator keys\n  gridcoordinator keys -o json",
		Args:    cobra.NoArgs,
	}
	state, format := program.StateFlag(cmd, "coordinator"), program.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		reply, err := callTokens(cmd.Context(), *state, gridv1.TokensClient.Keys, &gridv1.KeyListRequest{})
		if err != nil {
			return err
		}
		views := make([]keyView, 0, len(reply.GetKeys()))
		for _, k := range reply.GetKeys() {
			views = append(views, viewOfKey(k))
		}
		return program.Show(cmd.OutOrStdout(), *format, views, keySheet(views, *format == program.FormatWide))
	}
	return cmd
}

func keySheet(views []keyView, wide bool) *program.Sheet {
	header := []string{"KEY", "ROLE", "OWNER", "HOST", "TOKEN", "JOINED", "STATE"}
	if wide {
		header = append(header, "CLASS", "ADDRESS", "CERTIFIED")
		if slices.ContainsFunc(views, func(v keyView) bool { return v.Mail != "" }) {
			header = append(header, "MAIL")
		}
	}
	var rows [][]string
	for _, v := range views {
		tokens := lists.Map(v.Tokens, shortID)
		mail := v.Mail
		if v.MailOff && mail != "" {
			mail += " (off)"
		}
		rows = append(rows, []string{shortID(v.ID), v.Role, v.Owner, v.Host, strings.Join(tokens, ","), v.Joined, v.State, v.Class, v.Address, v.CertifiedWeek, mail})
	}
	return listSheet("keys", header, rows)
}
