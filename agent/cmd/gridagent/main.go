// Command gridagent is the service that runs on a PC or server of the grid.
package main

import (
	"os"

	"github.com/spf13/cobra"

	"idlegrid/agent/executor"
	"idlegrid/agent/program"
)

func main() {
	executor.Main()
	os.Exit(run())
}

// run runs a command and returns the exit code.
func run() int {
	root := &cobra.Command{
		Use:   "gridagent",
		Short: "Run work units of the grid on this machine",
	}
	root.AddCommand(newJoin(), newRun(), newStatus(), newDoctor(), newLeave(), newSessionHelper())
	root.AddCommand(agentService().Commands()...)
	root.AddCommand(newOwner()...)
	root.AddCommand(installerCommands()...)
	return program.Main(root)
}
