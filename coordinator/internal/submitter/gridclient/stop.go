package gridclient

import (
	"context"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs/record"
)

// StopUnits publishes a Stop record for some units of one manifest, in ascending order. It returns whether the stop has to wait,
// because no agent that may report the units is online.
func (g *Client) StopUnits(ctx context.Context, job records.Job, units []uint64) (waits bool, err error) {
	_, err = g.Publish(ctx, job, record.TypeStop, (&record.Stop{Job: job.ID, Units: units}).Encode())
	return len(job.StopReporters(0, g.Members())) == 0, err
}
