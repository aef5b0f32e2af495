package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	gridv1 "idlegrid/proto/grid/v1"
)

func newPanel() *cobra.Command {
	var show bool
	cmd := &cobra.Command{
		Use:   "panel",
		Short: "Open this machine's panel in a browser",
		Long: "Open the owner's panel, which shows current work, history and policy, and has buttons to pause and stop work.\n" +
			"The panel is only reachable from this machine. Each link works once, for five minutes.",
		Example: "  gridagent panel\n  gridagent panel --print",
		Args:    cobra.NoArgs,
	}
	state := program.StateFlag(cmd, "agent")
	cmd.Flags().BoolVar(&show, "print", false, "print the address and open nothing")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		r, err := callOwner(cmd.Context(), *state, gridv1.OwnerClient.Panel, &gridv1.PanelRequest{})
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), r.GetUrl())
		if show {
			return nil
		}
		if err := program.Browse(r.GetUrl()); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "cannot open a browser here (%v), open the address above in one on this machine\n", err)
		}
		return nil
	}
	return cmd
}
