package logins

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

// NewContextCommand returns gridctl context.
func NewContextCommand(con *console.Console, login *Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "context",
		Short: "List your logins, and choose between them",
		Long: "context lists your logins. Each is a named context, for one grid and one identity. Commands use the current\n" +
			"context unless --context or GRID_CONTEXT names another.",
		Example: "  gridctl context\n" +
			"  gridctl context use work\n" +
			"  gridctl status --context work",
		Args: cmdline.KnownCommand,
		RunE: func(*cobra.Command, []string) error { return listContexts(con, login) },
	}
	cmdline.OutputFlag(cmd, &con.Format)
	cmd.AddCommand(
		&cobra.Command{
			Use:     "use NAME",
			Short:   "Make a context the current one",
			Long:    "use selects the context that commands use by default.",
			Example: "  gridctl context use work",
			Args:    cmdline.Exactly("NAME"),
			RunE:    func(_ *cobra.Command, args []string) error { return useContext(con, login, args[0]) },
		},
		newContextRemoveCommand(con, login),
	)
	return cmd
}

func newContextRemoveCommand(con *console.Console, login *Login) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Forget a login",
		Long: "remove deletes a login's key and certificate from this machine. Its jobs keep running, but only an operator\n" +
			"can fetch their results; those of confidential jobs are lost. If all its jobs are sealed, cancelled or expired, the\n" +
			"coordinator revokes the key, so that copies of the login stop working; otherwise they work until their certificate expires.\n" +
			"Removing the current context needs --force.",
		Example: "  gridctl context remove work",
		Args:    cmdline.Exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return removeContext(cmd.Context(), con, login, args[0], force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove it even if it is the current one")
	return cmd
}

func listContexts(con *console.Console, login *Login) error {
	l, err := login.openLogins()
	if err != nil {
		return err
	}
	all, err := l.list()
	if err != nil {
		return err
	}
	d := console.Data{Value: all, Narrow: 6, Rows: [][]string{{
		"CURRENT", "NAME", "ROLE", "ID", "COORDINATOR", "CERTIFICATE UNTIL", "OWNER", "GRID", "FOLDER",
	}}}
	for _, v := range all {
		d.Rows, d.Names = append(d.Rows, v.row()), append(d.Names, v.Name)
		if v.Problem != "" {
			con.Infof("context %s cannot be used: %s", v.Name, v.Problem)
		}
	}
	switch {
	case len(all) == 0:
		con.Infof("you are not logged in to a grid")
		con.Hint("run `gridctl login TOKEN` with the token that the operator gave you")
	case !slices.ContainsFunc(all, func(v contextView) bool { return v.Current }):
		con.Infof("none of them is the current one, which is %s", l.current)
		con.Hint("gridctl context use " + all[0].Name)
	}
	return con.Show(d)
}

func (v contextView) row() []string {
	mark, until, id, grid := "", "", v.ID, v.Grid
	if v.Current {
		mark = "*"
	}
	if !v.Ends.IsZero() {
		until, id, grid = wording.Minute(v.Ends), id[:8], grid[:8]
	}
	return []string{mark, v.Name, v.Role, id, strings.Join(v.Coordinators, " "), until, v.Owner, grid, v.Folder}
}

func useContext(con *console.Console, login *Login, name string) error {
	l, err := login.openLogins()
	if err != nil {
		return err
	}
	if _, err := l.find(name); err != nil {
		return err
	}
	if err := l.use(name); err != nil {
		return err
	}
	con.Infof("the current context is %s", name)
	return nil
}

func removeContext(ctx context.Context, con *console.Console, login *Login, name string, force bool) error {
	l, err := login.openLogins()
	if err != nil {
		return err
	}
	v, err := l.find(name)
	if err != nil {
		return err
	}
	if v.Current && !force {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is the current context", name),
			"`gridctl context use NAME` makes another the current one; --force removes this one anyway")
	}
	if v.ID != "" { // A damaged login has no usable key.
		if err := node.Resign(ctx, l.folder(name)); err != nil {
			con.Infof("a copy of this login may still have access, because its key could not be revoked: %s", err.Error())
			con.Hint("the operator can revoke it, which also ends its jobs: gridcoordinator revoke " + v.ID[:8])
		}
	}
	if err := l.remove(name); err != nil {
		return fmt.Errorf("remove context %s: %w", name, err)
	}
	con.Infof("removed context %s", name)
	return nil
}

// Completions returns the names of all contexts for the shell, each with a description. After an error there are none, because
// completion is no place for messages.
func (login *Login) Completions() (names []string) {
	l, err := login.openLogins()
	if err != nil {
		return nil
	}
	all, _ := l.list()
	for _, v := range all {
		names = append(names, v.Name+"\t"+strings.Join(v.Coordinators, " "))
	}
	return names
}

// loginTimeout bounds a login: longer than a slow PC needs for it, and short for one who waits for nothing.
const loginTimeout = 10 * time.Second

// NewLoginCommand returns gridctl login.
func NewLoginCommand(con *console.Console, login *Login) *cobra.Command {
	return &cobra.Command{
		Use:   "login TOKEN",
		Short: "Become a submitter of a grid with a token",
		Long: "login makes a key on this machine and has the coordinator certify it. The login is a context, named by\n" +
			"--context or else default, and becomes the current one. See gridctl help environment for where it is kept.\n" +
			"TOKEN - reads the token from standard input, so that other users of this machine do not see it.",
		Example: "  gridctl login grid1.eyJ...\n" +
			"  gridctl login - <token\n" +
			"  gridctl login grid1.eyJ... --context work",
		Args: cmdline.Exactly("TOKEN"),
		RunE: func(cmd *cobra.Command, args []string) error { return logIn(cmd.Context(), con, login, args[0]) },
	}
}

func logIn(ctx context.Context, con *console.Console, login *Login, token string) error {
	token, err := program.Token(con.Stdin, token)
	if err != nil {
		return err
	}
	l, err := login.openLogins()
	if err != nil {
		return err
	}
	name := cmp.Or(login.Context, defaultContext)
	path := l.folder(name)
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	id, err := connection.Enrol(ctx, path, token)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "mkdir" {
		return fmt.Errorf("make the folder for gridctl's login: %w", err)
	} else if jobs.KindOf(err) == jobs.Unavailable { // the hint stays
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
	con.Infof("logged in as %s %s, context %s, key and certificate in %s", id.Caller().Role, id.ID().Short(), name, path)
	return nil
}

// NewForgetAnswersCommand returns gridctl forget-answers.
func NewForgetAnswersCommand(con *console.Console, login *Login) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "forget-answers [FOLDER]",
		Short: "Forget whether to send a folder's other files",
		Long: "forget-answers deletes your answers to the question whether the other files of a folder go with its jobs. The next\n" +
			"job there needs a new decision. FOLDER is the current folder by default. Files that earlier jobs\n" +
			"have sent stay on the grid until those jobs end.",
		Example: "  gridctl forget-answers\n  gridctl forget-answers --all",
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveFilterDirs
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) > 0 && all {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "gridctl forget-answers takes one folder, or --all"), "gridctl forget-answers --help has examples")
			}
			return forgetAnswers(con, login, append(args, ".")[0], all)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "forget the answers for all folders")
	return cmd
}

func forgetAnswers(con *console.Console, login *Login, folder string, all bool) error {
	dir, err := login.folder()
	if err != nil {
		return err
	}
	found, subject := true, "all folders"
	if all {
		err = offer.ForgetAll(dir)
	} else {
		subject = provenance.Resolved(folder)
		found, err = offer.Forget(dir, folder)
	}
	switch {
	case err != nil:
		return fmt.Errorf("forget the answers for %s: %w", subject, err)
	case found:
		con.Infof("forgot your answers for %s", subject)
	default:
		con.Infof("this login has no answers for %s", subject)
	}
	return nil
}
