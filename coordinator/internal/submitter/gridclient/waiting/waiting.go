// Package waiting asks the coordinator why jobs make no progress, and words the answer for their status.
package waiting

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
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
func Explanations(ctx context.Context, conn *connection.Conn, list []records.Job) (all []why.Explanation, err error) {
	reply, err := conn.AskCoordinator(ctx, "why", gridv1.NewSchedulingClient, gridv1.SchedulingClient.Why, &gridv1.WaitingRequest{Jobs: records.JobIDsToProto(list)})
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
func Explain(ctx context.Context, conn *connection.Conn, files *download.Downloader, list []records.Job, all []progress.Status) {
	var open []records.Job
	var statuses []*progress.Status
	for i := range all {
		s := &all[i]
		if (s.State == progress.StateRunning || s.State == progress.StateUnknown) && time.Since(s.Created) >= ExplainAfter && len(open) < records.MaxJobIDs {
			open, statuses = append(open, list[i]), append(statuses, s)
		}
	}
	if len(open) == 0 {
		return
	}
	explanations, err := Explanations(ctx, conn, open)
	for i, s := range statuses {
		if err == nil {
			s.WithoutKeepAwake = explanations[i].WithoutKeepAwake
		}
		switch {
		case s.Undecided.Waits:
			s.Waiting = s.Undecided.Summary()
		case err == nil && explanations[i].CommandMissing():
			s.CommandMissing, s.Waiting = true, DescribeMissingCommand(ctx, files, open[i])
		case err == nil && explanations[i].RegionMissing():
			reasons := explanations[i].Reasons
			remedy := reasons[slices.IndexFunc(reasons, func(r why.Reason) bool { return r.Code == "region" })].Remedy
			s.RegionMissing, s.Waiting = true, "no PC can run it: "+why.Summary(reasons)+"; "+remedy
		case err == nil && why.Waiting(explanations[i].Reasons, s.Agents):
			s.Waiting, s.Preparing = explanations[i].Summary(), why.Preparing(explanations[i].Reasons) > 0
		case err != nil && s.Agents == 0 && s.State == progress.StateRunning:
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

// DescribeMissingCommand names the command that every PC has declined, and where PCs look for it.
func DescribeMissingCommand(ctx context.Context, files *download.Downloader, job records.Job) string {
	const places = "; PCs look in the job's files and packages, and on Linux in /usr/local/bin, /usr/bin and /bin"
	m, _, err := files.Contents(sleepers.WithoutWaking(ctx), job)
	switch {
	case err != nil:
		return fmt.Sprintf("no PC has the job's command, whose name cannot be read (%v)", err) + places
	case len(m.Args) == 0:
		return "no PC has the job's command" + places
	case strings.Contains(m.Args[0], "/") && !strings.HasPrefix(m.Args[0], "/"):
		return fmt.Sprintf("no PC has the command %q, or the interpreter in its #! line", m.Args[0]) + places
	}
	return fmt.Sprintf("no PC has the command %q", m.Args[0]) + places
}
