package steward

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

const (
	// typicalSpeed is the speed of an ordinary office PC, and of an agent that reports none.
	typicalSpeed = 1000
	// A server's score is raised because no owner interrupts it, and a prepared agent's because it need not install the job.
	serverBonus   = 1.5
	preparedBonus = 1.3
	// clearlyBetter is the ratio of scores below which two agents count as equal.
	clearlyBetter = 1.2
	// gatherFor is how long after a shard's first request the agents that have not asked yet are expected.
	gatherFor = time.Second
	// maxYield is how long an agent leaves work to better ones before it takes the work itself.
	maxYield = 2 * time.Second
)

// capability is what an agent offers a shard.
type capability struct {
	speedIndex uint32        // as in Ask.Speed
	score      float64       // a higher one gets the last units first
	unitTime   time.Duration // 0 if unknown
	idleSlots  int           // the slots that its last request left empty
}

// speed returns the agent's speed as a multiple of the typical one.
func (c capability) speed() float64 {
	if c.speedIndex == 0 {
		return 1
	}
	return float64(c.speedIndex) / typicalSpeed
}

// pace is what a lender has learned about the speeds of its agents.
type pace struct {
	usual          time.Duration // see usualTime
	firstRequestAt time.Time
	bestFirstScore float64 // the highest score with which an agent has started a session
}

// usualTime returns the median time of a unit at the typical speed, or 0 if no agent has measured one yet.
func (p *pace) usualTime(sessions map[jobs.AgentID]*session) time.Duration {
	var times []time.Duration
	for _, s := range sessions {
		if c := s.capability; c.unitTime > 0 {
			times = append(times, time.Duration(float64(c.unitTime)*c.speed()))
		}
	}
	if len(times) > 0 {
		p.usual = median(times)
	}
	return p.usual
}

// median sorts the times, which must not be empty, and returns the middle one or the lower of the middle two.
func median(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// recordSpeed records the agent's speed. A heartbeat without progress does not have it.
func (r *round) recordSpeed() {
	c := &r.session.capability
	c.speedIndex = min(cmp.Or(r.ask.Speed, c.speedIndex), 100*typicalSpeed)
}

// updateCapability records what the agent's request says about it.
func (r *round) updateCapability() {
	c := &r.session.capability
	isFirst := c.score == 0
	c.score = c.speed()
	if r.ask.Server {
		c.score *= serverBonus
	}
	if r.ask.Prepared {
		c.score *= preparedBonus
	}
	if r.ask.UnitTime > 0 && r.standing.RecentFailures == 0 {
		c.unitTime = r.ask.UnitTime
	}
	if isFirst {
		r.pace.bestFirstScore = max(r.pace.bestFirstScore, c.score)
	}
	if r.pace.firstRequestAt.IsZero() {
		r.pace.firstRequestAt = r.now
	}
}

// share returns how many of the available bundles the agent may take. The rest is left, for a short time, to better agents with
// idle slots, which are woken. Short units are not worth that delay.
func (r *round) share(available int) int {
	if unit := r.session.capability.unitTime; available == 0 || unit > 0 && unit < LeaseWork {
		return available
	}
	better, reserved := r.betterIdleAgents()
	if reserved == 0 || available-reserved >= int(r.ask.Slots) {
		return available
	}
	r.yielded = true
	if r.session.yieldingSince.IsZero() {
		r.session.yieldingSince, r.answer.wake = r.now, better
	}
	if r.now.Sub(r.session.yieldingSince) >= maxYield {
		return available
	}
	r.answer.askAgainIn = gatherFor
	return max(0, available-reserved)
}

// betterIdleAgents returns the agents that are waiting for work and clearly better than the asking one, and their idle slots.
func (r *round) betterIdleAgents() (agents []jobs.AgentID, slots int) {
	threshold := clearlyBetter * r.session.capability.score
	for agent, s := range r.leases.sessions {
		if c := s.capability; c.idleSlots > 0 && c.score > threshold && !r.blame.standings[agent].suspect {
			agents, slots = append(agents, agent), slots+c.idleSlots
		}
	}
	if r.now.Sub(r.pace.firstRequestAt) >= gatherFor {
		return agents, slots
	}
	// Agents that have not asked yet may be better if they are servers, or if the pool has proved to be uneven.
	for _, m := range r.ask.Pool {
		mayBeBetter := r.pace.bestFirstScore > threshold || m.Class == peer.AlwaysOn && !r.ask.Server
		if mayBeBetter && offersCores(m) && r.leases.sessions[m.ID] == nil {
			slots += m.Cores / r.job.UnitCores()
		}
	}
	return agents, slots
}
