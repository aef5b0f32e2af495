package gridclient

import (
	"context"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs/record"
)

// StopObstacles are the reasons why a stop may be late or have side effects.
type StopObstacles struct {
	// OlderAgents is set if an agent that may run the job does not know Stop records.
	OlderAgents bool
	// OlderSteward is set if such an agent grants the leases of a unit's shard. It takes a stop for an ordinary failure.
	OlderSteward bool
	// NoReporter is set if no agent that may report the units is online.
	NoReporter bool
}

// StopUnits publishes a Stop record for some units of one manifest, in ascending order. It refuses if only older agents could obey.
func (g *Client) StopUnits(ctx context.Context, job records.Job, units []uint64) (o StopObstacles, _ error) {
	admitted := slices.DeleteFunc(slices.Clone(g.Members()), func(m peer.Member) bool { return !job.Manifest.Group.Admits(m.ID) })
	o.OlderAgents = slices.ContainsFunc(admitted, func(m peer.Member) bool { return isAgent(m) && m.Revision < peer.RevisionStop })
	o.OlderSteward = slices.ContainsFunc(units, func(unit uint64) bool {
		stewards := peer.Stewards(ShardOf(job, unit), g.Members())
		return len(stewards) > 0 && stewards[0].Revision < peer.RevisionStop
	})
	if o.NoReporter = len(job.StopReporters(0, admitted)) == 0; o.NoReporter {
		if err := peer.RequireStewards(admitted, peer.RevisionStop, "stopping single units"); err != nil {
			return o, err
		}
	}
	payload := (&record.Stop{Job: job.ID, Units: units}).Encode()
	// Older peers refuse the record from a person, but accept it from an agent.
	if stored, err := g.Publish(ctx, job, record.TypeStop, payload); err != nil && stored.agents == 0 {
		return o, err
	}
	return o, nil
}
