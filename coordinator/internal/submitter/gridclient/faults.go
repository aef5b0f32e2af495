package gridclient

import (
	"context"
	"math"

	"google.golang.org/grpc"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// ReportWrongResults reports to the coordinator that verifying one of this submitter's jobs found wrong results of a PC, in wrong
// of compared runs. Operators then see the PC as faulty.
func (g *Client) ReportWrongResults(ctx context.Context, job jobs.JobID, pc jobs.AgentID, wrong, compared int) error {
	if wrong < 1 || wrong > compared || uint64(compared) > math.MaxUint32 {
		return jobs.Errorf(jobs.Invalid, "cannot report %d wrong runs of %d", wrong, compared)
	}
	req := &gridv1.WrongResultsRequest{Job: job[:], Agent: pc[:], Wrong: uint32(wrong), Compared: uint32(compared)}
	return g.CallCoordinator(ctx, "reporting a faulty PC", func(ctx context.Context, conn grpc.ClientConnInterface) error {
		_, err := gridv1.NewVerificationClient(conn).ReportWrongResults(ctx, req)
		return err
	})
}
