package ctl

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func newDrainCommand(con *Console, login *Login) *cobra.Command {
	return &cobra.Command{
		Use:   "drain MACHINE...",
		Short: "Take machines out of service (operators)",
		Long: "drain makes machines release their units and take no more work or data until undrain, even after a restart.\n" +
			"MACHINE is a host name, or six or more digits of an ID, from gridctl nodes --all. It may be off.",
		Example: "  gridctl drain pc-0142 3fa94c21",
		Args:    someMachines,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.withGrid(cmd.Context(), func(g *gridclient.Client) error { return setDrained(cmd.Context(), con, g, cmd.Name(), args, true) })
		},
	}
}

func newUndrainCommand(con *Console, login *Login) *cobra.Command {
	return &cobra.Command{
		Use:     "undrain MACHINE...",
		Short:   "Put drained machines back into service (operators)",
		Long:    "undrain reverses drain. It does not override an owner's pause or policy.",
		Example: "  gridctl undrain pc-0142",
		Args:    someMachines,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.withGrid(cmd.Context(), func(g *gridclient.Client) error { return setDrained(cmd.Context(), con, g, cmd.Name(), args, false) })
		},
	}
}

func setDrained(ctx context.Context, con *Console, g *gridclient.Client, verb string, names []string, drained bool) error {
	machines, err := findEnrolled(ctx, con, g, verb, names)
	if err != nil {
		return err
	}
	for _, m := range machines {
		var reply *gridv1.DrainReply
		failure := g.CallCoordinator(ctx, verb, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
			reply, err = gridv1.NewInventoryClient(conn).Drain(ctx, &gridv1.DrainRequest{Id: m.id[:], Drained: drained})
			return err
		})
		err = errors.Join(err, failure)
		switch {
		case jobs.KindOf(failure) == jobs.Unsupported: // an old agent does not hold up the others
		case failure != nil:
			return err
		case reply.GetApplied():
			con.say("%s is %sed", m.label(), verb)
		default:
			con.say("%s is off or unreachable; it will be %sed when it next contacts the coordinator", m.label(), verb)
		}
	}
	return err
}
