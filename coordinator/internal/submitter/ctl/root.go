package ctl

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/control"
	"idlegrid/coordinator/internal/submitter/ctl/fetch"
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/ctl/operate"
	"idlegrid/coordinator/internal/submitter/ctl/resume"
	"idlegrid/coordinator/internal/submitter/ctl/runlocal"
	"idlegrid/coordinator/internal/submitter/ctl/submit"
	"idlegrid/coordinator/internal/submitter/ctl/watch"
	"idlegrid/coordinator/internal/submitter/draft/parallel"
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
	con := &console.Console{Stdin: stdin, Stdout: stdout, Stderr: stderr, Format: console.FormatTable}
	root := newRoot(con, logins.New(con), args)
	root.SetArgs(append([]string{}, args...)) // A nil slice would mean os.Args.
	err := parallel.CheckPowerShell(args)     // The rewritten flags would not parse.
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if errors.Is(err, context.Canceled) && !errors.Is(err, context.Cause(ctx)) {
		err = cmdline.WithCause(ctx, err)
	}
	con.Finish(err)
	return exitCode(err)
}

// newRoot returns the tree of commands. commandLine lacks the program's name; it identifies a command that can be resumed.
func newRoot(con *console.Console, login *logins.Login, commandLine []string) *cobra.Command {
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
		Args:              cmdline.KnownCommand,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return settle(con, login, cmd) },
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(con.Stdin)
	root.SetOut(con.Stdout)
	root.SetErr(con.Stderr)
	root.SetFlagErrorFunc(cmdline.FlagError)
	root.PersistentFlags().StringVar(&login.Context, contextFlag, "", "login to use, a `NAME` of gridctl context (default: the current one)")
	root.PersistentFlags().StringVar(&login.Config, configFlag, "", "`FOLDER` with the logins (default: the user's own)")
	help := newHelpCommand()
	root.SetHelpCommand(help)
	root.CompletionOptions.DisableDefaultCmd = true // There is one with examples.
	submitCommand, parallelCommand := submit.NewSubmitCommand(con, login, commandLine), submit.NewParallelCommand(con, login, commandLine)
	addGroups(root, []group{
		{"Jobs on the grid", []*cobra.Command{
			submitCommand, parallelCommand, submit.NewServeCommand(con, login), resume.NewCommand(con, login),
			watch.NewStatusCommand(con, login), watch.NewDescribeCommand(con, login), watch.NewWatchCommand(con, login),
			watch.NewTopCommand(con, login), watch.NewWaitCommand(con, login), watch.NewLogsCommand(con, login), watch.NewWhyCommand(con, login),
			fetch.NewResultsCommand(con, login), fetch.NewRetryCommand(con, login), fetch.NewVerifyCommand(con, login),
			control.NewCancelCommand(con, login), control.NewHoldCommand(con, login),
			control.NewReleaseCommand(con, login), control.NewPriorityCommand(con, login),
		}},
		{"Jobs on this machine", []*cobra.Command{
			load.NewValidateCommand(con, login), load.NewSchemaCommand(con),
			runlocal.NewRunCommand(con, login), runlocal.NewEstimateCommand(con, login),
		}},
		{"The grid", []*cobra.Command{
			logins.NewLoginCommand(con, login), logins.NewContextCommand(con, login), logins.NewForgetAnswersCommand(con, login),
			operate.NewMailCommand(con, login),
			operate.NewNodesCommand(con, login), operate.NewOpenCommand(con, login), operate.NewSavingsCommand(con, login),
			operate.NewDrainCommand(con, login), operate.NewUndrainCommand(con, login), operate.NewReplaceCommand(con, login),
			operate.NewClearFaultsCommand(con, login), operate.NewGroupCommand(con, login), operate.NewUpgradeCommand(con, login),
		}},
		{"gridctl itself", []*cobra.Command{newVersionCommand(con), newCompletionCommand(), help}},
	})
	resume.MakeRepeatable(con, login, commandLine, submitCommand)
	resume.MakeRepeatable(con, login, commandLine, parallelCommand)
	root.AddCommand(newEnvironmentTopic(), newExitCodesTopic())
	completer{con, login}.completeArguments(root)
	program.AcceptQuantities(root)
	program.VersionFlag(root)
	program.FitHelp(root)
	return root
}

// The exit codes; newExitCodesTopic explains them.
const (
	exitDone       = 0
	exitError      = 1
	exitUsage      = 2
	exitIncomplete = 3
	exitTimeout    = 124
)

func exitCode(err error) int {
	switch {
	case err == nil:
		return exitDone
	case cmdline.IsTimeout(err):
		return exitTimeout
	case cmdline.IsIncomplete(err):
		return exitIncomplete
	case jobs.KindOf(err) == jobs.Invalid:
		return exitUsage
	}
	return exitError
}

func newVersionCommand(con *console.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Show gridctl's version",
		Long: "version shows gridctl's version and commit, its protocol version and its WebAssembly runtime. It does not\n" +
			"contact the grid.",
		Example: "  gridctl version\n  gridctl version -o json",
		Args:    cmdline.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			v := program.VersionOf("gridctl")
			return con.Show(console.Data{Value: v, Rows: v.Rows(), Names: []string{v.Version}})
		},
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// group is a part of the list of verbs.
type group struct {
	title string
	verbs []*cobra.Command
}

func addGroups(root *cobra.Command, groups []group) {
	for _, g := range groups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, verb := range g.verbs {
			verb.GroupID = g.title
		}
		root.AddCommand(g.verbs...)
	}
}

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [VERB]",
		Short:   "Explain a command",
		Long:    "help explains a command or topic, as --help does.",
		Example: "  gridctl help submit\n  gridctl help environment",
		RunE: func(cmd *cobra.Command, args []string) error {
			target, rest, err := cmd.Root().Find(args)
			if err != nil {
				return err
			}
			if len(rest) > 0 {
				return cmdline.KnownCommand(target, rest)
			}
			target.InitDefaultHelpFlag()
			return target.Help()
		},
		ValidArgsFunction: completeVerbs,
	}
}
