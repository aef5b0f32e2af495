package main

import (
	"context"
	"sync"

	"github.com/spf13/cobra"

	"idlegrid/agent/internal/desktop"
	"idlegrid/agent/internal/local"
	"idlegrid/agent/internal/session"
	"idlegrid/agent/program"
)

// newSessionHelper is for the desktop's autostart, which is why it is hidden.
func newSessionHelper() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "session-helper",
		Short: "Report to the agent when this session is in use",
		Long: "Report this session's idle time, screen lock and presentation state to the local agent, until the session ends.\n" +
			"The helper reports no keys, windows or names, and its reports stay on this machine. On Windows it also shows the\n" +
			"tray icon.",
		Hidden: true,
		Args:   cobra.NoArgs,
	}
	state, log := program.StateFlag(cmd, "agent"), program.LogFlags(cmd)
	socket := cmd.Flags().String("socket", "", "where the agent listens (default: as the agent with that state folder does)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		logger, err := log()
		if err != nil {
			return err
		}
		if *socket == "" {
			*socket = local.DefaultPath(*state)
		}
		return session.Supervise(cmd.Context(), logger, func() error {
			ctx, cancel := context.WithCancel(cmd.Context())
			var tray sync.WaitGroup
			tray.Go(func() { desktop.Tray(ctx, *socket, logger) })
			defer tray.Wait()
			defer cancel()
			return session.Run(ctx, *socket, logger)
		})
	}
	return cmd
}
