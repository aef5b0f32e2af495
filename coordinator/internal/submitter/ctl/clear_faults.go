package ctl

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"idlegrid/coordinator/internal/submitter/gridclient"
	gridv1 "idlegrid/proto/grid/v1"
)

func newClearFaultsCommand(con *Console, login *Login) *cobra.Command {
	return &cobra.Command{
		Use:   "clear-faults MACHINE...",
		Short: "Remove the faulty mark of repaired machines (operators)",
		Long: "clear-faults removes the mark that gridctl nodes --all shows. Jobs that are submitted from now on mark the machine\n" +
			"again if they fail there. MACHINE is a host name, or six or more digits of an ID.",
		Example: "  gridctl clear-faults pc-0142",
		Args:    someMachines,
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.withGrid(cmd.Context(), func(g *gridclient.Client) error { return clearFaults(cmd.Context(), con, g, args) })
		},
	}
}

func clearFaults(ctx context.Context, con *Console, g *gridclient.Client, names []string) error {
	machines, err := findEnrolled(ctx, con, g, "clear-faults", names)
	if err != nil {
		return err
	}
	for _, m := range machines {
		var reply *gridv1.ClearFaultsReply
		if err := callAsOperator(ctx, g, "clear-faults", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
			reply, err = gridv1.NewInventoryClient(conn).ClearFaults(ctx, &gridv1.ClearFaultsRequest{Id: m.id[:]})
			return err
		}); err != nil {
			return err
		}
		if reply.GetCleared() == 0 {
			con.say("%s was not marked as faulty", m.label())
		} else {
			con.say("%s is no longer marked as faulty", m.label())
		}
	}
	return nil
}
