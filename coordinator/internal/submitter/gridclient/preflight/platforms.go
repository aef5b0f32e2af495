package preflight

import (
	"context"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs/tools"
	gridv1 "idlegrid/proto/grid/v1"
)

// PackagePlatforms returns a function that asks for the platforms, such as win-64, of the enrolled machines whose self-test has run a
// package, whether they are on or off.
func PackagePlatforms(conn *connection.Conn) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		reply, err := platforms(ctx, conn, &gridv1.InventoryRequest{})
		return reply.GetPackagesTested(), err
	}
}

// NativeCores returns the cores that agents which run native jobs offer now, in use or not. If the coordinator does not
// answer, it counts the cores of all agents in Members.
func NativeCores(ctx context.Context, conn *connection.Conn) (cores int) {
	if reply, err := platforms(ctx, conn, &gridv1.InventoryRequest{}); err == nil {
		return int(reply.GetNativeCores())
	}
	for _, m := range conn.Members() {
		if m.Role == peer.Agent {
			cores += m.Cores
		}
	}
	return cores
}

// CountPrograms returns, for each program, how many PCs have it for a job without packages. It counts the PCs that could run a
// native job of the group, even if they are asleep; an empty group means the whole grid. All counts are zero if there is no such
// PC. The programs' names are not sent to the coordinator.
func CountPrograms(ctx context.Context, conn *connection.Conn, group string, programs []string) (map[string]tools.Count, error) {
	reply, err := platforms(ctx, conn, &gridv1.InventoryRequest{CountPrograms: true, Group: group})
	if err != nil {
		return nil, err
	}
	counts := map[string]tools.Count{}
	for _, program := range programs {
		counts[program] = programCount(reply.GetPrograms(), program)
	}
	return counts, nil
}

func programCount(all *gridv1.ProgramCounts, program string) tools.Count {
	var found, missing int
	for _, c := range all.GetReported() {
		if c.GetName() == program {
			found, missing = int(c.GetFound()), int(c.GetMissing())
		}
	}
	return tools.Count{Have: found, Lack: missing + int(all.GetOtherMachines()), Unknown: int(all.GetLinuxMachines()) - found - missing}
}

func platforms(ctx context.Context, conn *connection.Conn, req *gridv1.InventoryRequest) (*gridv1.PlatformsReply, error) {
	return conn.AskCoordinator(ctx, "submit", gridv1.NewInventoryClient, gridv1.InventoryClient.Platforms, req)
}
