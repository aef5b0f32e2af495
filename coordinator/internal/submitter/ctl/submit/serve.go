package submit

import (
	"context"
	"runtime"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/serve"
)

// NewServeCommand returns gridctl serve.
func NewServeCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var onThisMachine bool
	var askAbout string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run jobs for another program, in JSON lines",
		Long: "serve is for client libraries, such as the Python package. It reads requests from standard input and writes\n" +
			"events to standard output, one JSON object on each line. It submits jobs and reports each result as it arrives.\n" +
			"It ends with its input. proto/SERVE.md describes the protocol.",
		Example: "  gridctl serve\n  gridctl serve --local",
		Args:    cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if askAbout != "" {
				return askForClient(cmd.Context(), con, login, askAbout)
			}
			open := func(ctx context.Context) (serve.Backend, error) {
				g, err := login.Open(ctx)
				if err != nil {
					return nil, err
				}
				return serve.Grid(g), nil
			}
			if onThisMachine {
				open = localBackend
			}
			return serve.Run(cmd.Context(), serve.Options{
				In: con.Stdin, Out: con.Stdout, Version: program.VersionOf("gridctl").Version, Open: open, Warn: con.ReportError, Answers: login.Answers(),
			})
		},
	}
	cmd.Flags().BoolVar(&onThisMachine, "local", false, "run the jobs on this machine, without a grid")
	cmd.Flags().StringVar(&askAbout, "ask", "", "instead of serving, ask on the terminal about the request offer in `FILE`")
	return cmd
}

func askForClient(ctx context.Context, con *console.Console, login *logins.Login, path string) error {
	k := con.OpenKeyboard()
	if k == nil {
		return nil
	}
	defer k.Close()
	return serve.Ask(ctx, path, offer.Options{Answers: login.Answers(), Terminal: offer.NewTerminal(k, con.Stderr), Notify: con.Notify})
}

func localBackend(context.Context) (serve.Backend, error) {
	pool, closePool, err := local.NewPool(runtime.NumCPU(), nil)
	if err != nil {
		return nil, err
	}
	return serve.Local(pool, runtime.NumCPU(), closePool), nil
}
