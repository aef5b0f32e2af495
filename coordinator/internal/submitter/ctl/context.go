package ctl

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer/node"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

func newContextCommand(con *Console, login *Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "context",
		Short: "List your logins, and choose between them",
		Long: "context lists your logins. Each is a named context, for one grid and one identity. Commands use the current\n" +
			"context unless --context or GRID_CONTEXT names another.",
		Example: "  gridctl context\n" +
			"  gridctl context use work\n" +
			"  gridctl status --context work",
		Args: knownVerb,
		RunE: func(*cobra.Command, []string) error { return listContexts(con, login) },
	}
	outputFlag(cmd, &con.format)
	cmd.AddCommand(
		&cobra.Command{
			Use:     "use NAME",
			Short:   "Make a context the current one",
			Long:    "use selects the context that commands use by default.",
			Example: "  gridctl context use work",
			Args:    exactly("NAME"),
			RunE:    func(_ *cobra.Command, args []string) error { return useContext(con, login, args[0]) },
		},
		newContextRemoveCommand(con, login),
	)
	return cmd
}

func newContextRemoveCommand(con *Console, login *Login) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Forget a login",
		Long: "remove deletes a login's key and certificate from this machine. Its jobs keep running, but only an operator\n" +
			"can fetch their results; those of confidential jobs are lost. If all its jobs are sealed, cancelled or expired, the\n" +
			"coordinator revokes the key, so that copies of the login stop working; otherwise they work until their certificate expires.\n" +
			"Removing the current context needs --force.",
		Example: "  gridctl context remove work",
		Args:    exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return removeContext(cmd.Context(), con, login, args[0], force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove it even if it is the current one")
	return cmd
}

func listContexts(con *Console, login *Login) error {
	l, err := login.openLogins()
	if err != nil {
		return err
	}
	all, err := l.list()
	if err != nil {
		return err
	}
	d := data{value: all, narrow: 6, rows: [][]string{{
		"CURRENT", "NAME", "ROLE", "ID", "COORDINATOR", "CERTIFICATE UNTIL", "OWNER", "GRID", "FOLDER",
	}}}
	for _, v := range all {
		d.rows, d.names = append(d.rows, v.row()), append(d.names, v.Name)
		if v.Problem != "" {
			con.say("context %s cannot be used: %s", v.Name, v.Problem)
		}
	}
	switch {
	case len(all) == 0:
		con.say("you are not logged in to a grid")
		con.hint("run `gridctl login TOKEN` with the token that the operator gave you")
	case !slices.ContainsFunc(all, func(v contextView) bool { return v.Current }):
		con.say("none of them is the current one, which is %s", l.current)
		con.hint("gridctl context use " + all[0].Name)
	}
	return con.show(d)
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

func useContext(con *Console, login *Login, name string) error {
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
	con.say("the current context is %s", name)
	return nil
}

func removeContext(ctx context.Context, con *Console, login *Login, name string, force bool) error {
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
			con.say("a copy of this login may still have access, because its key could not be revoked: %s", err.Error())
			con.hint("the operator can revoke it, which also ends its jobs: gridcoordinator revoke " + v.ID[:8])
		}
	}
	if err := l.remove(name); err != nil {
		return fmt.Errorf("remove context %s: %w", name, err)
	}
	con.say("removed context %s", name)
	return nil
}
