package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/why"
)

// NewNodesCommand returns gridctl nodes.
func NewNodesCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "nodes",
		Short: "List the machines of the grid",
		Long: "nodes lists the machines that are in the pool now, and how many cores each offers. For an operator, it also\n" +
			"names those that are drained because their gridagent is too old.\n\n" +
			"With --all, an operator gets every enrolled machine, including those that are off, with its host name, operating\n" +
			"system, software version and sandbox, and whether the grid may wake it. A machine is marked faulty if units failed\n" +
			"on it and succeeded elsewhere, or if a verification found wrong results from it. That list needs the coordinator.\n" +
			"Neither list shows whether an owner is present.",
		Example: "  gridctl nodes\n  gridctl nodes -o wide\n  gridctl nodes --all",
		Args:    cmdline.NoArguments,
	}
	all := cmd.Flags().Bool("all", false, "list every enrolled machine (operators)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return login.WithConn(cmd.Context(), func(g *connection.Conn) error {
			if *all {
				return listEnrolled(cmd.Context(), con, g)
			}
			return listNodes(cmd.Context(), con, g)
		})
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// nodeView is a member as -o json has it.
type nodeView struct {
	ID      string `json:"id"`
	Role    string `json:"role"`
	Class   string `json:"class"` // empty: no agent
	Cores   int    `json:"cores"` // offered now
	State   string `json:"state"` // ready, draining, unreachable
	Version int    `json:"version"`
	Address string `json:"address"`
}

func listNodes(ctx context.Context, con *console.Console, g *connection.Conn) error {
	d, agents, cores := nodesData(g.Members())
	con.Infof("%s, %s offered, as %s sees them", program.Count(agents, "agent"), program.Count(cores, "core"), g.MembersSource())
	mayBeTooOld := func(m peer.Member) bool { return m.Draining || m.HasOldProtocol() }
	if g.Identity().Caller().Role == peer.Operator && slices.ContainsFunc(g.Members(), mayBeTooOld) {
		noteTooOld(ctx, con, g)
	}
	return con.Show(d)
}

// noteTooOld tells an operator which machines are drained because their agents are too old. Only the coordinator knows their versions.
func noteTooOld(ctx context.Context, con *console.Console, g *connection.Conn) {
	machines, err := fetchInventory(ctx, g, "checking the agents' versions")
	if err != nil {
		con.Infof("%s", err.Error()) // The list itself does not need the coordinator.
	}
	machines = slices.DeleteFunc(machines, func(m machineView) bool { return !m.isTooOld() })
	for i := range machines {
		machines[i].Problems = []why.Problem{why.TooOld}
	}
	for _, note := range problemNotes(machines) {
		con.Infof("%s", note)
	}
}

func nodesData(members []peer.Member) (d console.Data, agents, cores int) {
	members = slices.Clone(members)
	slices.SortFunc(members, func(x, y peer.Member) int {
		// The coordinator has no class.
		return cmp.Or(cmp.Compare(x.Class, y.Class), x.ID.Compare(y.ID))
	})
	all := make([]nodeView, 0, len(members))
	d.Narrow = 6
	d.Rows = [][]string{{"ID", "ROLE", "CLASS", "CORES", "STATE", "PROTOCOL", "ADDRESS"}}
	for _, m := range members {
		v := nodeView{
			ID: m.ID.String(), Role: m.Role.String(), Class: m.Class.String(), Cores: m.Cores, State: stateOfMember(m),
			Version: m.Version, Address: m.Address,
		}
		if m.Role == peer.Agent {
			agents++
			cores += m.Cores
		}
		all = append(all, v)
		d.Rows = append(d.Rows, []string{
			m.ID.Short(), v.Role, cmp.Or(v.Class, "-"), coresText(m), v.State, fmt.Sprint(v.Version), v.Address,
		})
		d.Names = append(d.Names, v.ID)
	}
	d.Value = all
	return d, agents, cores
}

// coresText returns how many cores a member offers. None may mean that its owner is there, or anything else.
func coresText(m peer.Member) string {
	switch {
	case m.Role != peer.Agent:
		return "-"
	case m.Cores == 0:
		return "none"
	}
	return fmt.Sprint(m.Cores)
}

// stateOfMember returns a word for what a member may be used for.
func stateOfMember(m peer.Member) string {
	switch {
	case m.Draining:
		return "draining"
	case !m.Reachable:
		return "unreachable" // no peer has dialled it back; it works all the same, and keeps nothing for others
	}
	return "ready"
}
