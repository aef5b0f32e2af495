package steward

import (
	"maps"
	"slices"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// awaitLargerAgents bounds a bundle's wait for an agent with more memory, and the time since that agent's last exchange. It
// outlasts its owner's working day.
const awaitLargerAgents = 24 * time.Hour

// memoryNeeds matches bundles to agents, in a job whose memory limit grows. It is empty for other jobs.
type memoryNeeds struct {
	outgrown map[uint64]uint64 // by open bundle: the highest limit that one of its units has exceeded
	agents   map[jobs.AgentID]agentMemory
}

func newMemoryNeeds() memoryNeeds {
	return memoryNeeds{outgrown: map[uint64]uint64{}, agents: map[jobs.AgentID]agentMemory{}}
}

// agentMemory is an agent's last gridv1.AgentMemory.
type agentMemory struct {
	limit, capacity uint64
	reportedAt      time.Time
}

// nextLimit returns the lowest limit that is worth another run after one was exceeded. PCs of one size differ a little.
func nextLimit(exceeded uint64) uint64 { return exceeded + exceeded/8 }

func clearlyMore(limit, exceeded uint64) bool { return limit >= nextLimit(exceeded) }

// recordMemory takes the agent's memory report. It must run before renew ends the leases that the report refers to.
func (r *round) recordMemory() {
	if !r.job.MemoryGrows() {
		return
	}
	needs, report, ceiling := &r.runs.memory, r.ask.memory, r.job.MemoryCeiling
	needs.agents[r.ask.Agent] = agentMemory{min(report.GetLimitBytes(), ceiling), min(report.GetCapacityBytes(), ceiling), r.now}
	for _, o := range report.GetOutgrown() {
		if bundle := o.GetBundle(); r.session.leased[bundle] {
			needs.outgrown[bundle] = max(needs.outgrown[bundle], min(o.GetLimitBytes(), ceiling))
		}
	}
	maps.DeleteFunc(needs.outgrown, func(bundle, _ uint64) bool { return !isOpen(r.ledger, bundle, r.now) })
	r.runs.changed = r.runs.changed || len(needs.outgrown) > 0
}

// isTooSmall reports whether a bundle has exceeded about as much memory as an agent can give it.
func (n *memoryNeeds) isTooSmall(agent jobs.AgentID, bundle uint64) bool {
	return n.outgrown[bundle] > 0 && !clearlyMore(n.agents[agent].capacity, n.outgrown[bundle])
}

// raisesLimit reports whether a bundle needs more than an agent gives the job's other units.
func (n *memoryNeeds) raisesLimit(agent jobs.AgentID, bundle uint64) bool {
	return n.outgrown[bundle] > 0 && !clearlyMore(n.agents[agent].limit, n.outgrown[bundle])
}

// hasLargerAgent reports whether a healthy agent that has not failed a bundle has more memory than the asking one.
func (r *round) hasLargerAgent(bundle uint64) bool {
	exceeded := max(r.job.Memory, r.runs.memory.agents[r.ask.Agent].capacity, r.runs.memory.outgrown[bundle])
	for agent, m := range r.runs.memory.agents {
		if clearlyMore(m.capacity, exceeded) && r.now.Sub(m.reportedAt) < awaitLargerAgents &&
			!r.blame.withholds(agent) && r.failedRuns(bundle)[agent] == 0 {
			return true
		}
	}
	return false
}

// awaitsLargerAgent reports whether a bundle of the backlog is too large for the asking agent, but perhaps not for another.
func (r *round) awaitsLargerAgent(bundle uint64) bool {
	return r.runs.memory.isTooSmall(r.ask.Agent, bundle) && r.now.Sub(r.leases.backlog[bundle]) < awaitLargerAgents && r.hasLargerAgent(bundle)
}

// lacksRoomFor reports whether the asking agent's other units leave too little memory for a bundle.
func (r *round) lacksRoomFor(bundle uint64) bool {
	limit := r.ask.memory.GetNoRoomBytes()
	return limit > 0 && r.runs.memory.outgrown[bundle] >= limit
}

// bundlesAwaitingMemory counts the bundles that have waited for a while, and fit only the larger agents.
func (l *lender) bundlesAwaitingMemory(now time.Time) (count uint32) {
	smallest, largest := l.job.MemoryCeiling, uint64(0)
	for _, m := range l.runs.memory.agents {
		smallest, largest = min(smallest, m.capacity), max(largest, m.capacity)
	}
	for bundle, exceeded := range l.runs.memory.outgrown {
		since, waits := l.leases.backlog[bundle]
		last := l.leases.lastEnded(bundle).agent // It is unknown after a change of stewards, and then counts as too small.
		if waits && now.Sub(since) > 2*otherAgentsFirst && l.runs.memory.isTooSmall(last, bundle) &&
			!clearlyMore(smallest, exceeded) && clearlyMore(largest, exceeded) {
			count++
		}
	}
	return count
}

// adviseMemory adds to an answer with new leases the limits that other agents have found.
func (r *round) adviseMemory() {
	if r.ask.memory == nil || len(r.answer.lend) == 0 {
		return
	}
	for bundle := range eachBundle(r.answer.lend) {
		if limit := r.runs.memory.outgrown[bundle]; limit > 0 {
			r.answer.outgrown = append(r.answer.outgrown, &gridv1.OutgrownBundle{Bundle: bundle, LimitBytes: limit})
		}
	}
	if r.ask.memory.GetLimitBytes() == 0 {
		r.answer.usualMemory = r.runs.memory.medianLimit()
	}
}

// medianLimit returns the median of the agents' limits, or 0 if none has learned one.
func (n *memoryNeeds) medianLimit() uint64 {
	var limits []uint64
	for _, m := range n.agents {
		if m.limit > 0 {
			limits = append(limits, m.limit)
		}
	}
	if len(limits) == 0 {
		return 0
	}
	slices.Sort(limits)
	return limits[(len(limits)-1)/2]
}

// neededMemory returns the least memory with which an agent could run one of the waiting units, or 0 if the first limit may do.
func (l *lender) neededMemory(waitingUnits uint64) uint64 {
	var limits []uint64
	for bundle, limit := range l.runs.memory.outgrown {
		if !l.leases.isLeased(bundle) {
			limits = append(limits, limit)
		}
	}
	if uint64(len(limits))*uint64(l.job.Bundle) < max(1, waitingUnits) {
		return 0
	}
	return nextLimit(slices.Min(limits))
}
