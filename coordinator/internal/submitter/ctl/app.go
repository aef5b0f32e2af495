package ctl

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/parallel"
	"idlegrid/jobs"
)

// Main runs gridctl with the arguments after its name, and returns its exit code. An interrupt, or the
// end of the terminal, ends the verb in an orderly way; a second one ends the process.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // else nohup wants it to outlive its terminal
		ends = append(ends, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), ends...)
	defer stop()
	context.AfterFunc(ctx, stop)
	// Who reads no more, such as head, makes a write fail, and does not end the process before it has tidied up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	con := &Console{stdin: stdin, stdout: stdout, stderr: stderr, format: formatTable}
	root := newRoot(con, newLogin(con), args)
	root.SetArgs(append([]string{}, args...)) // A nil slice would mean os.Args.
	err := parallel.CheckPowerShell(args)     // The rewritten flags would not parse.
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if errors.Is(err, context.Canceled) && !errors.Is(err, context.Cause(ctx)) {
		err = because(ctx, err)
	}
	con.finish(err)
	return exitCode(err)
}

// newRoot returns the tree of commands. commandLine lacks the program's name; it identifies a command that can be resumed.
func newRoot(con *Console, login *Login, commandLine []string) *cobra.Command {
	root := &cobra.Command{
		Use:   "gridctl",
		Short: "Check, run and follow jobs on the grid",
		Long: "gridctl checks jobs, runs them on this machine or on the grid, and gets their results. JOB is six or more\n" +
			"digits of a job's ID, or its name, which means the newest of that name.",
		Example: "  gridctl login grid1.eyJ...\n" +
			"  gridctl submit tour/job.yaml --wait\n" +
			"  gridctl status",
		SilenceErrors:     true, // Main reports them.
		SilenceUsage:      true,
		Args:              knownVerb,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return settle(con, login, cmd) },
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(con.stdin)
	root.SetOut(con.stdout)
	root.SetErr(con.stderr)
	root.SetFlagErrorFunc(flagError)
	root.PersistentFlags().StringVar(&login.context, contextFlag, "", "login to use, a `NAME` of gridctl context (default: the current one)")
	root.PersistentFlags().StringVar(&login.config, configFlag, "", "`FOLDER` with the logins (default: the user's own)")
	help := newHelpCommand()
	root.SetHelpCommand(help)
	root.CompletionOptions.DisableDefaultCmd = true // There is one with examples.
	addGroups(root, []group{
		{"Jobs on the grid", []*cobra.Command{
			newSubmitCommand(con, login, commandLine), newParallelCommand(con, login, commandLine), newResumeCommand(con, login),
			newStatusCommand(con, login), newDescribeCommand(con, login), newWatchCommand(con, login), newTopCommand(con, login), newWaitCommand(con, login),
			newResultsCommand(con, login), newRetryCommand(con, login), newVerifyCommand(con, login), newLogsCommand(con, login), newCancelCommand(con, login),
			newWhyCommand(con, login), newHoldCommand(con, login), newReleaseCommand(con, login), newPriorityCommand(con, login), newServeCommand(con, login),
		}},
		{"Jobs on this machine", []*cobra.Command{newValidateCommand(con, login), newRunCommand(con, login), newEstimateCommand(con, login), newSchemaCommand(con)}},
		{"The grid", []*cobra.Command{
			newLoginCommand(con, login), newContextCommand(con, login), newForgetAnswersCommand(con, login), newNodesCommand(con, login), newOpenCommand(con, login), newSavingsCommand(con, login),
			newDrainCommand(con, login), newUndrainCommand(con, login), newReplaceCommand(con, login), newClearFaultsCommand(con, login), newGroupCommand(con, login), newUpgradeCommand(con, login),
		}},
		{"gridctl itself", []*cobra.Command{newVersionCommand(con), newCompletionCommand(), help}},
	})
	root.AddCommand(newEnvironmentTopic(), newExitCodesTopic())
	completer{con, login}.completeArguments(root)
	program.AcceptQuantities(root)
	program.VersionFlag(root)
	program.FitHelp(root)
	return root
}

// exactly is cobra.ExactArgs with an error for people; usage is such as "job.yaml".
func exactly(usage string) cobra.PositionalArgs {
	want := len(strings.Fields(usage))
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == want {
			return nil
		}
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: expected %s, got %d",
			cmd.CommandPath(), program.Count(want, "argument"), len(args)), "%s %s", cmd.CommandPath(), usage)
	}
}

// atMostOneJob refuses more than one argument.
func atMostOneJob(cmd *cobra.Command, args []string) error {
	if len(args) <= 1 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s takes one job, not %d", cmd.CommandPath(), len(args)), "%s --help has an example", cmd.CommandPath())
}

// nothing refuses arguments.
func nothing(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s takes no argument, got %q", cmd.CommandPath(), clip(args[0])),
		"%s --help has an example", cmd.CommandPath())
}
