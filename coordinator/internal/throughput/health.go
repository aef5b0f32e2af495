package throughput

import (
	"cmp"
	"math"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// JobHealth is the stewards' judgement of the agents that ran a job.
type JobHealth struct {
	Job records.Job
	// Running is set if the job has open units and every shard has a summary.
	Running bool
	// LastRan is now for a job that has open units, or had some in the previous round. For any other job it is the time of
	// submission, which is the latest time that is certain.
	LastRan time.Time
	// Unhealthy combines the lists of all shards.
	Unhealthy map[jobs.AgentID]Unhealthy
}

// Unhealthy is an agent from which stewards withhold a job's units.
type Unhealthy struct {
	Faulty   bool   // false: only suspect
	Failures uint32 // bundles that failed on it and succeeded elsewhere
	Example  string // untrusted
}

// healthOf derives a job's health from the summaries of the previous and the current round.
func healthOf(job records.Job, previous, current map[jobs.ShardID]*gridv1.SummaryReply, now time.Time) JobHealth {
	h := JobHealth{Job: job, LastRan: job.Manifest.Created}
	open, complete := false, true
	for n := range job.Manifest.Shards() {
		shard := jobs.ShardID{Job: job.ID, Shard: n}
		summary := current[shard]
		open, complete = open || summary.GetOpen() > 0, complete && summary != nil
		if open || previous[shard].GetOpen() > 0 {
			h.LastRan = now
		}
		for _, agent := range summary.GetUnhealthy() {
			h.add(agent)
		}
	}
	h.Running = open && complete
	return h
}

// add merges one entry of a shard's list. It ignores an entry with a malformed ID.
func (h *JobHealth) add(agent *gridv1.UnhealthyAgent) {
	id, err := jobs.KeyIDFromBytes(agent.GetAgent())
	if err != nil {
		return
	}
	if h.Unhealthy == nil {
		h.Unhealthy = map[jobs.AgentID]Unhealthy{}
	}
	sum := h.Unhealthy[id]
	h.Unhealthy[id] = Unhealthy{
		Faulty:   sum.Faulty || agent.GetHealth() == gridv1.AgentHealth_AGENT_HEALTH_FAULTY,
		Failures: sum.Failures + min(agent.GetFailures(), math.MaxUint32-sum.Failures),
		Example:  cmp.Or(sum.Example, agent.GetExample()),
	}
}

// Excluded returns the agents from which stewards withheld open units of a job when they were last asked, each with the worst
// health that a shard reports.
func (g *Gatherer) Excluded(job records.Job) map[jobs.AgentID]gridv1.AgentHealth {
	g.mu.Lock()
	defer g.mu.Unlock()
	excluded := map[jobs.AgentID]gridv1.AgentHealth{}
	for n := range job.Manifest.Shards() {
		summary := g.last[jobs.ShardID{Job: job.ID, Shard: n}]
		for _, agent := range summary.GetUnhealthy() {
			if id, err := jobs.KeyIDFromBytes(agent.GetAgent()); err == nil && summary.GetOpen() > 0 {
				excluded[id] = max(excluded[id], agent.GetHealth())
			}
		}
	}
	return excluded
}
