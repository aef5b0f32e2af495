package gridclient

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// ExplainAfter is the time that a new job gets to reach the agents before it counts as waiting.
	ExplainAfter    = 3 * time.Second
	maxExplainDelay = 5 * time.Minute
)

// Explanations asks the coordinator what keeps agents from running each of at most records.MaxJobIDs jobs.
func (g *Client) Explanations(ctx context.Context, list []records.Job) (all []why.Explanation, err error) {
	var reply *gridv1.WaitingReply
	err = g.CallCoordinator(ctx, "why", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewSchedulingClient(conn).Why(ctx, &gridv1.WaitingRequest{Jobs: records.JobIDsToProto(list)})
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(reply.GetJobs()) != len(list) {
		return nil, jobs.Errorf(jobs.Internal, "the coordinator explained %d of %d jobs", len(reply.GetJobs()), len(list))
	}
	for i, counts := range reply.GetJobs() {
		all = append(all, why.Explain(list[i].Manifest, counts))
	}
	return all, nil
}

// Explain sets Status.Waiting for the jobs that have open units and are being held up. It also sets Status.WithoutKeepAwake.
func (g *Client) Explain(ctx context.Context, list []records.Job, all []Status) {
	var open []records.Job
	var statuses []*Status
	for i := range all {
		s := &all[i]
		if (s.State == StateRunning || s.State == StateUnknown) && time.Since(s.Created) >= ExplainAfter && len(open) < records.MaxJobIDs {
			open, statuses = append(open, list[i]), append(statuses, s)
		}
	}
	if len(open) == 0 {
		return
	}
	explanations, err := g.Explanations(ctx, open)
	for i, s := range statuses {
		if err == nil {
			s.WithoutKeepAwake = explanations[i].WithoutKeepAwake
		}
		switch {
		case s.Undecided.Waits:
			s.Waiting = s.Undecided.Summary()
		case err == nil && explanations[i].CommandMissing():
			s.CommandMissing, s.Waiting = true, g.DescribeMissingCommand(ctx, open[i])
		case err == nil && explanations[i].RegionMissing():
			reasons := explanations[i].Reasons
			remedy := reasons[slices.IndexFunc(reasons, func(r why.Reason) bool { return r.Code == "region" })].Remedy
			s.RegionMissing, s.Waiting = true, "no PC can run it: "+why.Summary(reasons)+"; "+remedy
		case err == nil && why.Waiting(explanations[i].Reasons, s.Agents):
			s.Waiting, s.Preparing = explanations[i].Summary(), why.Preparing(explanations[i].Reasons) > 0
		case err != nil && s.Agents == 0 && s.State == StateRunning:
			s.Waiting = "no agent is running it, and the coordinator cannot be asked why"
		}
	}
}

// Stall decides when to ask why jobs make no progress. It backs off, because the coordinator asks every agent each time. The zero
// value is ready for use.
type Stall struct {
	done      uint64 // units of all jobs at the last progress
	explainAt time.Time
	backoff   time.Duration
}

// Due reports, after a poll that counted so many finished units, whether it is time to call Explain.
func (s *Stall) Due(done uint64) bool {
	now := time.Now()
	if done != s.done || s.backoff == 0 {
		s.done, s.backoff = done, ExplainAfter
		if done > 0 {
			s.backoff = 10 * ExplainAfter // Long units leave gaps.
		}
		s.explainAt = now.Add(s.backoff)
	}
	if now.Before(s.explainAt) {
		return false
	}
	s.backoff = backoff.Doubling{First: ExplainAfter, Max: maxExplainDelay}.Next(s.backoff)
	s.explainAt = now.Add(s.backoff)
	return true
}
