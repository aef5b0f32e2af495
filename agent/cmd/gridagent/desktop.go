package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"idlegrid/agent/internal/desktop"
	"idlegrid/agent/internal/local"
	"idlegrid/agent/program"
	gridv1 "idlegrid/proto/grid/v1"
)

// newDesktop returns the commands behind the menu entries.
func newDesktop() *cobra.Command {
	parent := &cobra.Command{Use: "desktop", Short: "Run a menu action and show its result on the desktop", Hidden: true}
	for _, action := range desktop.Actions() {
		cmd := &cobra.Command{Use: action.Name, Short: action.Label, Args: cobra.NoArgs}
		state := program.StateFlag(cmd, "agent")
		cmd.RunE = func(cmd *cobra.Command, _ []string) error {
			conn, err := local.Dial(local.DefaultPath(*state))
			if err != nil {
				return err
			}
			defer conn.Close()
			message, err := action.Run(cmd.Context(), gridv1.NewOwnerClient(conn))
			if message != "" {
				if err := desktop.Notify(cmd.Context(), message); err != nil {
					fmt.Fprintf(cmd.ErrOrStderr(), "%s\ncannot show this on the desktop: %v\n", message, err)
				}
			}
			return err
		}
		parent.AddCommand(cmd)
	}
	return parent
}
