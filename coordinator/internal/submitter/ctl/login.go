package ctl

import (
	"cmp"
	"context"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
)

// loginTimeout bounds a login: longer than a slow PC needs for it, and short for one who waits for nothing.
const loginTimeout = 10 * time.Second

func newLoginCommand(con *Console, login *Login) *cobra.Command {
	return &cobra.Command{
		Use:   "login TOKEN",
		Short: "Become a submitter of a grid with a token",
		Long: "login makes a key on this machine and has the coordinator certify it. The login is a context, named by\n" +
			"--context or else default, and becomes the current one. See gridctl help environment for where it is kept.\n" +
			"TOKEN - reads the token from standard input, so that other users of this machine do not see it.",
		Example: "  gridctl login grid1.eyJ...\n" +
			"  gridctl login - <token\n" +
			"  gridctl login grid1.eyJ... --context work",
		Args: exactly("TOKEN"),
		RunE: func(cmd *cobra.Command, args []string) error { return logIn(cmd.Context(), con, login, args[0]) },
	}
}

func logIn(ctx context.Context, con *Console, login *Login, token string) error {
	token, err := program.Token(con.stdin, token)
	if err != nil {
		return err
	}
	l, err := login.openLogins()
	if err != nil {
		return err
	}
	name := cmp.Or(login.context, defaultContext)
	path := l.folder(name)
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	id, err := gridclient.Enrol(ctx, path, token)
	if jobs.KindOf(err) == jobs.Unavailable { // the hint stays
		err = jobs.Errorf(jobs.Unavailable, "login needs the coordinator, which certifies the key: %w", err)
	}
	if err != nil {
		_ = syscall.Rmdir(path) // It removes only an empty folder. A key that was made stays for the next attempt.
		if jobs.KindOf(err) == jobs.Exists {
			return jobs.WithHint(jobs.Errorf(jobs.Exists, "you are logged in as context %s already", name),
				"--context NAME logs in beside it, `gridctl context remove %s` ends it", name)
		}
		return err
	}
	if err := l.use(name); err != nil {
		return err
	}
	con.say("logged in as %s %s, context %s, key and certificate in %s", id.Caller().Role, id.ID().Short(), name, path)
	return nil
}
