package ctl

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/parallel"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs"
)

// app is what all verbs share.
type app struct {
	args   []string // the command line, without the program
	stdin  io.Reader
	stdout io.Writer // data
	stderr io.Writer // messages

	messages messageLog
	advised  []unsent.Missing // the missing things whose remedy has been printed
	untested []unsent.Missing // see deliver.Lacking
	offered  []string         // the same

	// What flags and variables say of all verbs; see settle.
	format  string // of data
	context string // name of a login; empty: the current one
	config  string // folder with the logins; empty: the user's own

	loginFlags []string // see givenLoginFlags

	allow  []string // see allowFlag
	env    []string // see envFlag
	folder folderSettings
	// oneLine is set while the job comes from gridctl parallel.
	oneLine *oneLineJob
	// claim is set once the command has a record from which it can be resumed.
	claim *resumableWait

	// dial opens connections to peers; nil means TCP. Tests set it to use a simulated network.
	dial func(ctx context.Context, address string) (net.Conn, error)
}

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
	a := &app{args: args, stdin: stdin, stdout: stdout, stderr: stderr, format: formatTable}
	root := newRoot(a)
	root.SetArgs(append([]string{}, args...)) // A nil slice would mean os.Args.
	err := parallel.CheckPowerShell(args)     // The rewritten flags would not parse.
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if errors.Is(err, context.Canceled) && !errors.Is(err, context.Cause(ctx)) {
		err = because(ctx, err)
	}
	a.finish(err)
	return exitCode(err)
}

func newRoot(a *app) *cobra.Command {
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
		PersistentPreRunE: a.settle,
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(a.stdin)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	root.SetFlagErrorFunc(flagError)
	root.PersistentFlags().StringVar(&a.context, contextFlag, "", "login to use, a `NAME` of gridctl context (default: the current one)")
	root.PersistentFlags().StringVar(&a.config, configFlag, "", "`FOLDER` with the logins (default: the user's own)")
	help := newHelpCommand()
	root.SetHelpCommand(help)
	root.CompletionOptions.DisableDefaultCmd = true // There is one with examples.
	addGroups(root, []group{
		{"Jobs on the grid", []*cobra.Command{
			newSubmitCommand(a), newParallelCommand(a), newResumeCommand(a),
			newStatusCommand(a), newDescribeCommand(a), newWatchCommand(a), newTopCommand(a), newWaitCommand(a),
			newResultsCommand(a), newRetryCommand(a), newVerifyCommand(a), newLogsCommand(a), newCancelCommand(a),
			newWhyCommand(a), newHoldCommand(a), newReleaseCommand(a), newPriorityCommand(a), newServeCommand(a),
		}},
		{"Jobs on this machine", []*cobra.Command{newValidateCommand(a), newRunCommand(a), newEstimateCommand(a), newSchemaCommand(a)}},
		{"The grid", []*cobra.Command{
			newLoginCommand(a), newContextCommand(a), newForgetAnswersCommand(a), newNodesCommand(a), newOpenCommand(a), newSavingsCommand(a),
			newDrainCommand(a), newUndrainCommand(a), newReplaceCommand(a), newClearFaultsCommand(a), newGroupCommand(a), newUpgradeCommand(a),
		}},
		{"gridctl itself", []*cobra.Command{newVersionCommand(a), newCompletionCommand(), help}},
	})
	root.AddCommand(newEnvironmentTopic(), newExitCodesTopic())
	a.completeArguments(root)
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
			cmd.CommandPath(), count(want, "argument"), len(args)), "%s %s", cmd.CommandPath(), usage)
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
