package gridclient

import (
	"context"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// ChangeControl changes the settings of a live job and publishes them.
func (g *Client) ChangeControl(ctx context.Context, job records.Job, change func(*record.Control)) error {
	if state := g.Ended(job.ID, job.Manifest.Expires); state != "" {
		return jobs.Errorf(jobs.Denied, "job %s is %s", job.ID.Short(), state)
	}
	before := job.Control()
	c := before
	change(&c)
	if c.Held && !before.Held {
		if err := peer.RequireStewards(g.Members(), peer.RevisionControl, "hold"); err != nil {
			return err
		}
	}
	// The time orders this change after one that the peers asked by this client had not received yet.
	c.Sequence = max(c.Sequence+1, uint64(time.Now().UnixMilli()))
	_, err := g.Publish(ctx, job, record.TypeControl, c.Encode())
	return err
}
