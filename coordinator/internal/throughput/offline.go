package throughput

import (
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// expectedBackFor is how long an absent PC counts as asleep or off. After that it is assumed to be out of service.
const expectedBackFor = 7 * 24 * time.Hour

// sighting is what the coordinator remembers of a PC. It shows when the owner was at work, so it must stay in memory.
type sighting struct {
	lastSeen  time.Time
	mostCores int
}

// pool is the state of the agents at the start of a round. It is never modified.
type pool struct {
	members  []peer.Member
	enrolled []*gridv1.EnrolledMachine
	online   map[jobs.AgentID]int // the cores that each member offers
	// offline has the desktops and laptops that are asleep or off, each with the most cores that it has offered.
	offline map[jobs.AgentID]int
}

// surveyPool updates the sightings and returns the state of the agents. An enrolled PC that has not been in the pool since the
// coordinator started counts as seen at that start, with no cores.
func (g *Gatherer) surveyPool(now time.Time) pool {
	p := pool{members: g.o.Members(), offline: map[jobs.AgentID]int{}}
	if g.o.Machines != nil {
		p.enrolled = g.o.Machines()
	}
	p.online = coresByMember(p.members)
	sightings := make(map[jobs.AgentID]sighting, len(g.sightings))
	for _, m := range p.enrolled {
		if peer.Class(m.GetClass()) == peer.AlwaysOn {
			continue
		}
		id := jobs.AgentID(m.GetId())
		s, known := g.sightings[id]
		cores, isOnline := p.online[id]
		if isOnline || !known {
			s = sighting{lastSeen: now, mostCores: max(s.mostCores, cores)}
		}
		sightings[id] = s
		if !isOnline && !why.IsDrained(m) && !why.IsReplaced(m) && now.Sub(s.lastSeen) <= expectedBackFor {
			p.offline[id] = s.mostCores
		}
	}
	g.sightings = sightings
	return p
}

func coresByMember(members []peer.Member) map[jobs.AgentID]int {
	cores := make(map[jobs.AgentID]int, len(members))
	for _, m := range members {
		cores[m.ID] = m.Cores
	}
	return cores
}

// offlineCores estimates the cores that the offline desktops would offer if they were on and idle. An absent laptop may be in use
// elsewhere, so it does not count.
func (p pool) offlineCores() (sum int) {
	for _, m := range p.enrolled {
		if peer.Class(m.GetClass()) == peer.Office {
			sum += p.offline[jobs.AgentID(m.GetId())]
		}
	}
	return sum
}

// canRun reports whether a job suits an agent that offers cores now, and whether it suits an offline PC.
func (p pool) canRun(job *manifest.Manifest) (online, offline bool) {
	for _, m := range p.enrolled {
		id := jobs.AgentID(m.GetId())
		if !why.IsOpenTo(job, m) {
			continue
		}
		online = online || p.online[id] >= job.UnitCores()
		cores, isOffline := p.offline[id] // Zero cores are unknown ones.
		offline = offline || isOffline && (cores == 0 || cores >= job.UnitCores())
	}
	return online, offline
}

// unitsAwaitingPCs counts the open units that cannot start until an offline PC returns.
func (p pool) unitsAwaitingPCs(live []records.Job, shards map[jobs.ShardID]*gridv1.SummaryReply) (units uint64) {
	if len(p.offline) == 0 {
		return 0
	}
	for _, job := range live {
		var open, awaitingRetry uint64
		for n := range job.Manifest.Shards() {
			summary := shards[jobs.ShardID{Job: job.ID, Shard: n}]
			open += summary.GetOpen()
			if summary.GetAwaitsOtherAgents() {
				awaitingRetry += summary.GetOpen()
			}
		}
		if open == 0 {
			continue
		}
		if online, offline := p.canRun(job.Manifest); offline && !online {
			units += open
		} else if offline {
			units += awaitingRetry
		}
	}
	return units
}

// hasStewards reports whether any member can be a steward. If so, every shard has one.
func (p pool) hasStewards() bool { return slices.ContainsFunc(p.members, peer.Member.Eligible) }

// OfflinePCs returns the number of PCs that were asleep or off in the last round.
func (g *Gatherer) OfflinePCs() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.pool.offline)
}
