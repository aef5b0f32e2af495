package operate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	gridv1 "idlegrid/proto/grid/v1"
)

// NewGroupCommand returns gridctl group.
func NewGroupCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List and change the groups of machines for confidential jobs",
		Long: "A job with \"group: NAME\" in its job.yaml runs only on that group's machines, and is encrypted for them. Only the\n" +
			"group's submitters may use it. Operators change groups.",
		Example: "  gridctl group add finance pc-0142 pc-0143 --submitter alice\n  gridctl group list",
		Args:    cmdline.KnownCommand,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newGroupListCommand(con, login), newGroupAddCommand(con, login), newGroupRemoveCommand(con, login))
	return cmd
}

func newGroupListCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [GROUP]",
		Short:   "List groups with their machines and submitters",
		Long:    "list shows all groups to an operator. A submitter sees the groups that they may use.",
		Example: "  gridctl group list\n  gridctl group list finance -o json",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) <= 1 {
				return nil
			}
			return cmdline.Exactly("GROUP")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error { return listGroups(cmd.Context(), con, g, strings.Join(args, "")) })
		},
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// groupChange is the command line of group add or group remove.
type groupChange struct {
	name       string
	machines   []string
	submitters []string
	confirm    bool
}

// command makes cmd read its arguments into c, and then call run with an operator's connection.
func (c *groupChange) command(login *logins.Login, cmd *cobra.Command, run func(context.Context, *connection.Conn) error) *cobra.Command {
	cmd.Flags().StringArrayVar(&c.submitters, "submitter", nil, "a submitter's `NAME` from their token, or 8 or more digits of their key's ID; repeatable")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: expected a group's name", cmd.CommandPath()), "%s --help has an example", cmd.CommandPath())
		}
		c.name, c.machines = args[0], args[1:]
		return manifest.CheckGroupName(c.name)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return login.WithConn(cmd.Context(), func(g *connection.Conn) error {
			if g.Identity().Caller().Role != peer.Operator {
				return errOperatorsOnly("group " + cmd.Name())
			}
			return run(cmd.Context(), g)
		})
	}
	return cmd
}

// request returns the change for the machines that the command line names.
func (c *groupChange) request(machines []machineView) *gridv1.GroupChange {
	req := &gridv1.GroupChange{Name: c.name, Submitters: c.submitters, Confirm: c.confirm}
	for _, m := range machines {
		req.Machines = append(req.Machines, m.id[:])
	}
	return req
}

// flags returns the words of the command line that follow the machines.
func (c *groupChange) flags() (words []string) {
	for _, name := range c.submitters {
		words = append(words, "--submitter", program.QuoteArgument(name))
	}
	if c.confirm {
		words = append(words, "--confirm")
	}
	return words
}

func newGroupAddCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var c groupChange
	cmd := c.command(login, &cobra.Command{
		Use:   "add GROUP [MACHINE...]",
		Short: "Add machines and submitters to a group (operators)",
		Long: "add creates the group if needed, and applies to later jobs. MACHINE is a host name, or six or more digits of an ID, from\n" +
			"gridctl nodes --all. It may be off. Machines report their own host names, so use the IDs if in doubt. A reinstalled\n" +
			"PC needs its ID until gridctl replace has retired its old entry.",
		Example: "  gridctl group add finance pc-0142 3fa94c21 --submitter alice --submitter bob",
	}, func(ctx context.Context, g *connection.Conn) error {
		return addToGroup(ctx, con, g, &c, login.Flags)
	})
	cmd.Flags().BoolVar(&c.confirm, "confirm", false, "resume a group that is suspended after the coordinator was restored")
	return cmd
}

func newGroupRemoveCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var c groupChange
	var all bool
	cmd := c.command(login, &cobra.Command{
		Use:   "remove GROUP [MACHINE...]",
		Short: "Remove machines, submitters or a whole group (operators)",
		Long: "remove applies to jobs that are submitted from now on. A removed machine can still read and run earlier jobs; to\n" +
			"stop that, revoke it or cancel those jobs.",
		Example: "  gridctl group remove finance pc-0142 --submitter bob\n  gridctl group remove finance --all",
	}, func(ctx context.Context, g *connection.Conn) error { return removeFromGroup(ctx, con, g, &c, all) })
	cmd.Flags().BoolVar(&all, "all", false, "remove the whole group")
	return cmd
}

func addToGroup(ctx context.Context, con *console.Console, g *connection.Conn, c *groupChange, loginFlags []string) error {
	if len(c.machines)+len(c.submitters) == 0 && !c.confirm {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "group add: expected machines or --submitter"), "gridctl nodes --all lists the machines")
	}
	matches, err := lookUpEnrolled(ctx, g, "group add", c.machines)
	if err != nil {
		return err
	}
	machines, err := confirmedMachines(matches, "group add "+c.name, append(c.flags(), loginFlags...)...)
	if err != nil {
		return err
	}
	group, err := g.AskCoordinator(ctx, "a group", gridv1.NewGroupsClient, gridv1.GroupsClient.Add, c.request(machines))
	if err != nil {
		return err
	}
	for _, m := range machines {
		con.Infof("%s is in group %s", m.label(), c.name)
	}
	summarizeGroup(con, group)
	return nil
}

func removeFromGroup(ctx context.Context, con *console.Console, g *connection.Conn, c *groupChange, all bool) error {
	if namesSome := len(c.machines)+len(c.submitters) > 0; namesSome == all {
		return jobs.Errorf(jobs.Invalid, "group remove: expected either machines and --submitter, or --all")
	}
	var members []machineView
	if len(c.machines) > 0 {
		groups, err := g.Groups(ctx, c.name)
		if err != nil {
			return err
		}
		for _, m := range newGroupView(groups[0]).Machines {
			members = append(members, machineView{ID: m.ID, Host: m.Host, goneView: m.goneView, id: m.id})
		}
	}
	var machines []machineView
	for _, name := range c.machines {
		m, earlier, err := findMachine(members, name)
		if jobs.KindOf(err) == jobs.NotFound {
			return jobs.WithHint(jobs.Errorf(jobs.NotFound, "in group %s, %s", c.name, err.Error()), "gridctl group list %s shows its machines", c.name)
		} else if err != nil {
			return err
		}
		machines = append(append(machines, m), earlier...) // An earlier key of the PC must not keep its access.
	}
	group, err := g.AskCoordinator(ctx, "a group", gridv1.NewGroupsClient, gridv1.GroupsClient.Remove, c.request(machines))
	if err != nil {
		return err
	}
	for _, m := range machines {
		con.Infof("%s is no longer in group %s", m.label(), c.name)
	}
	if all {
		con.Infof("group %s is removed", c.name)
	} else {
		summarizeGroup(con, group)
	}
	return warnOfExposedJobs(con, group.GetExposedJobs())
}

func shortJobIDs(ids [][]byte) (short []string, _ error) {
	for _, raw := range ids {
		id, err := jobs.JobIDFromBytes(raw)
		if err != nil {
			return nil, err
		}
		short = append(short, id.Short())
	}
	return short, nil
}

func warnOfExposedJobs(con *console.Console, ids [][]byte) error {
	short, err := shortJobIDs(ids)
	if len(short) > 0 {
		con.Notify(notice.Warningf("the removed machines can still read and run %s: %s", program.Count(len(short), "earlier job"), strings.Join(short, " ")).
			WithHint("cancelling those jobs stops their units; only gridcoordinator revoke stops a machine from fetching their data"))
	}
	return err
}

// summarizeGroup prints a group's size, and the reasons for which it may not work.
func summarizeGroup(con *console.Console, group *gridv1.GroupState) {
	name := console.Clean(group.GetName())
	con.Infof("group %s has %s and %s", name, program.Count(len(group.GetMachines()), "machine"), program.Count(len(group.GetSubmitters()), "submitter"))
	warnOfGroup(con, group)
}

func warnOfGroup(con *console.Console, group *gridv1.GroupState) {
	for _, warning := range preflight.GroupWarnings(group) {
		con.Warn(warning)
	}
	if name := console.Clean(group.GetName()); group.GetSuspended() {
		con.Notify(notice.Warningf("group %s is suspended, because the coordinator was restored from a backup or snapshot that may have undone a removal", name).
			WithHint("an operator checks its machines and submitters, and then runs: gridctl group add " + name + " --confirm"))
	}
	for _, submitter := range group.GetUnknownSubmitters() {
		con.Warnf("group %s: no submitter has logged in as %q yet; gridcoordinator keys lists the names", console.Clean(group.GetName()), submitter)
	}
}

// groupView is a group as -o json has it.
type groupView struct {
	Name       string             `json:"name"`
	Machines   []groupMachineView `json:"machines"`
	Submitters []string           `json:"submitters"`
	Suspended  bool               `json:"suspended"`
}

type groupMachineView struct {
	ID       string `json:"id"`
	Host     string `json:"host"`
	AlwaysOn bool   `json:"always_on"`
	Outdated bool   `json:"outdated"`      // its gridagent is too old for the group's jobs
	Off      bool   `json:"off,omitempty"` // known only of an always-on machine
	goneView

	id jobs.AgentID
}

func newGroupView(group *gridv1.GroupState) groupView {
	v := groupView{Name: group.GetName(), Suspended: group.GetSuspended(), Machines: []groupMachineView{}, Submitters: append([]string{}, group.GetSubmitters()...)}
	for _, m := range group.GetMachines() {
		id := jobs.AgentID(jobs.DigestOf(m.GetPublicKey()))
		v.Machines = append(v.Machines, groupMachineView{
			ID: id.String(), Host: m.GetHost(), AlwaysOn: m.GetAlwaysOn(), Outdated: m.GetOutdated(), Off: m.GetOff(),
			goneView: newGoneView(id, m.GetHost(), m), id: id,
		})
	}
	return v
}

// rows returns one row for each machine and submitter.
func (v groupView) rows() (rows [][]string) {
	for _, m := range v.Machines {
		var notes []string
		switch {
		case m.Gone != "":
			notes = append(notes, m.Gone)
		case m.Off:
			notes = append(notes, "off")
		case m.AlwaysOn:
			notes = append(notes, "always on")
		}
		if m.Outdated {
			notes = append(notes, "needs an upgrade")
		}
		rows = append(rows, []string{v.Name, "machine", cmp.Or(m.Host, "-"), m.id.Short(), strings.Join(notes, ", ")})
	}
	for _, name := range v.Submitters {
		rows = append(rows, []string{v.Name, "submitter", name, "", ""})
	}
	if len(rows) == 0 {
		return [][]string{{v.Name, "", "", "", "empty"}}
	}
	return rows
}

func listGroups(ctx context.Context, con *console.Console, g *connection.Conn, name string) error {
	groups, err := g.Groups(ctx, name)
	if err != nil {
		return err
	}
	views, shown := []groupView{}, console.Data{Rows: [][]string{{"GROUP", "KIND", "NAME", "ID", "NOTE"}}}
	for _, group := range groups {
		v := newGroupView(group)
		views, shown.Rows, shown.Names = append(views, v), slices.Concat(shown.Rows, v.rows()), append(shown.Names, v.Name)
		warnOfGroup(con, group)
	}
	if shown.Value = views; len(groups) == 0 {
		con.Infof("there are no groups for this login")
		shown.Rows = nil
	}
	return con.Show(shown)
}
