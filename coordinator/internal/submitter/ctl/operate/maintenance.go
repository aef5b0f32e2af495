package operate

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs/notice"
	gridv1 "idlegrid/proto/grid/v1"
)

// NewDrainCommand returns gridctl drain.
func NewDrainCommand(con *console.Console, login *logins.Login) *cobra.Command {
	return &cobra.Command{
		Use:   "drain MACHINE...",
		Short: "Take machines out of service (operators)",
		Long: "drain makes machines release their units and take no more work or data until undrain, even after a restart.\n" +
			"MACHINE is a host name, or six or more digits of an ID, from gridctl nodes --all. It may be off.",
		Example: "  gridctl drain pc-0142 3fa94c21",
		Args:    someMachines,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error { return setDrained(cmd.Context(), con, g, cmd.Name(), args, true) })
		},
	}
}

// NewUndrainCommand returns gridctl undrain.
func NewUndrainCommand(con *console.Console, login *logins.Login) *cobra.Command {
	return &cobra.Command{
		Use:     "undrain MACHINE...",
		Short:   "Put drained machines back into service (operators)",
		Long:    "undrain reverses drain. It does not override an owner's pause or policy.",
		Example: "  gridctl undrain pc-0142",
		Args:    someMachines,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error { return setDrained(cmd.Context(), con, g, cmd.Name(), args, false) })
		},
	}
}

func setDrained(ctx context.Context, con *console.Console, g *connection.Conn, verb string, names []string, drained bool) error {
	machines, err := findEnrolled(ctx, con, g, verb, names)
	if err != nil {
		return err
	}
	for _, m := range machines {
		reply, err := g.AskCoordinator(ctx, verb, gridv1.NewInventoryClient, gridv1.InventoryClient.Drain, &gridv1.DrainRequest{Id: m.id[:], Drained: drained})
		switch {
		case err != nil:
			return err
		case !drained && m.isTooOld():
			con.Infof("%s stays drained until its gridagent is upgraded", m.label())
		case reply.GetApplied():
			con.Infof("%s is %sed", m.label(), verb)
		default:
			con.Infof("%s is off or unreachable; it will be %sed when it next contacts the coordinator", m.label(), verb)
		}
	}
	return nil
}

// NewClearFaultsCommand returns gridctl clear-faults.
func NewClearFaultsCommand(con *console.Console, login *logins.Login) *cobra.Command {
	return &cobra.Command{
		Use:   "clear-faults MACHINE...",
		Short: "Remove the faulty mark of repaired machines (operators)",
		Long: "clear-faults removes the mark that gridctl nodes --all shows. Jobs that are submitted from now on mark the machine\n" +
			"again if they fail there. MACHINE is a host name, or six or more digits of an ID.",
		Example: "  gridctl clear-faults pc-0142",
		Args:    someMachines,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error { return clearFaults(cmd.Context(), con, g, args) })
		},
	}
}

func clearFaults(ctx context.Context, con *console.Console, g *connection.Conn, names []string) error {
	machines, err := findEnrolled(ctx, con, g, "clear-faults", names)
	if err != nil {
		return err
	}
	for _, m := range machines {
		reply, err := askAsOperator(ctx, g, "clear-faults", gridv1.NewInventoryClient, gridv1.InventoryClient.ClearFaults, &gridv1.ClearFaultsRequest{Id: m.id[:]})
		if err != nil {
			return err
		}
		if reply.GetCleared() == 0 {
			con.Infof("%s was not marked as faulty", m.label())
		} else {
			con.Infof("%s is no longer marked as faulty", m.label())
		}
	}
	return nil
}

// NewReplaceCommand returns gridctl replace.
func NewReplaceCommand(con *console.Console, login *logins.Login) *cobra.Command {
	return &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Retire the old entry of a reinstalled machine (operators)",
		Long: "replace gives NEW the place of OLD in all groups, and permanently revokes OLD's key. OLD's results still count.\n" +
			"gridctl nodes --all prints this command, with both IDs, for each machine that was probably reinstalled.\n\n" +
			"Any machine can report any host name, and NEW can read the groups' later jobs. So first check that the PC was\n" +
			"reinstalled. gridcoordinator keys -o wide shows when, from where and with which token NEW joined.",
		Example: "  gridctl replace 02ed03c2 5be1a7d0",
		Args:    cmdline.Exactly("OLD NEW"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.WithConn(cmd.Context(), func(g *connection.Conn) error { return replaceMachine(cmd.Context(), con, g, args, login.Flags) })
		},
	}
}

func replaceMachine(ctx context.Context, con *console.Console, g *connection.Conn, names, loginFlags []string) error {
	matches, err := lookUpEnrolled(ctx, g, "replace", names)
	if err != nil {
		return err
	}
	if old := &matches[0]; len(old.earlier) == 1 { // OLD gains no access, so a host name may mean its replaced entry.
		old.machineView, old.earlier = old.earlier[0], nil
	}
	machines, err := confirmedMachines(matches, "replace", loginFlags...)
	if err != nil {
		return err
	}
	old, successor := machines[0], machines[1]
	reply, err := askAsOperator(ctx, g, "replace", gridv1.NewLifecycleClient, gridv1.LifecycleClient.Replace, &gridv1.ReplaceRequest{Old: old.id[:], Successor: successor.id[:]})
	if err != nil {
		return err
	}
	for _, group := range reply.GetGroups() {
		con.Infof("%s is in group %s", successor.label(), group)
	}
	con.Infof("%s is revoked; its results still count", old.label())
	if old.byOperator && !successor.byOperator {
		con.Infof("%s was drained, but its successor is not; to drain that too: gridctl drain %s", old.label(), successor.id.Short())
	}
	stranded, err := shortJobIDs(reply.GetStrandedJobs())
	if len(stranded) > 0 {
		con.Notify(notice.Warningf("%s cannot finish: %s", program.Count(len(stranded), "confidential job"), strings.Join(stranded, " ")).
			WithHint("the submitter of each has to " + why.StrandedRemedy))
	}
	return err
}
