package ctl

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs/notice"
	gridv1 "idlegrid/proto/grid/v1"
)

func newReplaceCommand(con *Console, login *Login) *cobra.Command {
	return &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Retire the old entry of a reinstalled machine (operators)",
		Long: "replace gives NEW the place of OLD in all groups, and permanently revokes OLD's key. OLD's results still count.\n" +
			"gridctl nodes --all prints this command, with both IDs, for each machine that was probably reinstalled.\n\n" +
			"Any machine can report any host name, and NEW can read the groups' later jobs. So first check that the PC was\n" +
			"reinstalled. gridcoordinator keys -o wide shows when, from where and with which token NEW joined.",
		Example: "  gridctl replace 02ed03c2 5be1a7d0",
		Args:    exactly("OLD NEW"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return login.withGrid(cmd.Context(), func(g *gridclient.Client) error { return replaceMachine(cmd.Context(), con, g, args, login.loginFlags) })
		},
	}
}

func replaceMachine(ctx context.Context, con *Console, g *gridclient.Client, names, loginFlags []string) error {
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
	var reply *gridv1.ReplaceReply
	if err := callAsOperator(ctx, g, "replace", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewLifecycleClient(conn).Replace(ctx, &gridv1.ReplaceRequest{Old: old.id[:], Successor: successor.id[:]})
		return err
	}); err != nil {
		return err
	}
	for _, group := range reply.GetGroups() {
		con.say("%s is in group %s", successor.label(), group)
	}
	con.say("%s is revoked; its results still count", old.label())
	if old.Drained && !successor.Drained {
		con.say("%s was drained, but its successor is not; to drain that too: gridctl drain %s", old.label(), successor.id.Short())
	}
	stranded, err := shortJobIDs(reply.GetStrandedJobs())
	if len(stranded) > 0 {
		con.notify(notice.Warningf("%s cannot finish: %s", program.Count(len(stranded), "confidential job"), strings.Join(stranded, " ")).
			WithHint("the submitter of each has to " + why.StrandedRemedy))
	}
	return err
}
