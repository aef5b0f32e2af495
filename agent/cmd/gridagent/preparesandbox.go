package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"idlegrid/agent/service"
)

func newPrepareSandbox() *cobra.Command {
	cmd := &cobra.Command{
		Use:   service.PrepareSandboxVerb,
		Short: "Let native jobs on Windows open NUL and resolve paths (experimental)",
		Long: "Give the sandbox access to the null device, to the lookup of drive letters, and to the attributes of the folders above\n" +
			"its files. This adds an entry to their access lists, including that of the drive's root, and registers a task that\n" +
			"repeats it as SYSTEM at every boot. R and Node may need it; Python from packages does not.\n\n" +
			"This command has never run on real Windows, so try it on a pilot PC first. It requires an administrator and the\n" +
			"installed service. Uninstalling undoes it.",
		Example: "  gridagent prepare-sandbox\n  gridagent prepare-sandbox --undo",
		Hidden:  runtime.GOOS != "windows",
		Args:    cobra.NoArgs,
	}
	undo := cmd.Flags().Bool("undo", false, "remove the entries and the task")
	atBoot := cmd.Flags().Bool(service.AtBootFlag, false, "only add the entries, as the task does")
	cmd.Flag(service.AtBootFlag).Hidden = true
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		change, out := service.PrepareSandbox, cmd.OutOrStdout()
		if *undo {
			change = service.UndoPrepareSandbox
		} else if *atBoot {
			return service.GrantSandboxAccess(out)
		}
		if err := change(cmd.Context(), out); err != nil {
			return err
		}
		fmt.Fprintln(out, "done; to repeat the sandbox's self-test, run `gridagent restart` and then `gridagent doctor`")
		return nil
	}
	return cmd
}
