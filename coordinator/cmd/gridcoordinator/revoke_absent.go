package main

import (
	"encoding/hex"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/why"
	gridv1 "idlegrid/proto/grid/v1"
)

func revokeAbsent(cmd *cobra.Command, state string, req *gridv1.RevokeAbsentRequest) error {
	reply, err := callCoordinator(cmd.Context(), state, revokeTimeout, gridv1.NewLifecycleClient, gridv1.LifecycleClient.RevokeAbsent, req)
	if err != nil {
		return err
	}
	return showAbsent(cmd.OutOrStdout(), reply)
}

func showAbsent(out io.Writer, reply *gridv1.RevokeAbsentReply) error {
	if len(reply.GetMachines()) == 0 {
		_, err := fmt.Fprintln(out, "no machine has been off for that long")
		return err
	}
	var rows [][]string
	for _, m := range reply.GetMachines() {
		rows = append(rows, []string{shortID(hex.EncodeToString(m.GetId())), m.GetHost(), why.AbsentDate(m.GetAbsentSince()), strings.Join(m.GetGroups(), ",")})
	}
	if err := program.Show(out, program.FormatTable, nil, listSheet("machines", []string{"KEY", "HOST", "OFF SINCE", "GROUPS"}, rows)); err != nil {
		return err
	}
	machines := program.Count(len(rows), "machine")
	if reply.GetRevocation() == nil {
		_, err := fmt.Fprintf(out, "would revoke %s; nothing was changed\n", machines)
		return err
	}
	_, err := fmt.Fprintf(out, "revoked %s, whose results still count\n%s\n", machines, notifiedLine(reply.GetRevocation()))
	return err
}
