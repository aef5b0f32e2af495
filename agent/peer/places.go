package peer

import (
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// maxPlaces bounds the shards that are remembered: more than there are live jobs, most of which have one.
const maxPlaces = 1 << 14

// forgetPlacesEvery is how often the shards are forgotten that nobody has asked about meanwhile. Most of their jobs have ended.
const forgetPlacesEvery = 90 * time.Second

type ranking struct {
	stewards []jobs.AgentID
	used     bool
}

// Places remembers who stewards which shards. To rank a large pool takes a tenth of a millisecond, and a peer may have to do
// with thousands of shards. Where somebody came, the stewards are among those before and who came; only where one of them has
// gone is the whole pool ranked again.
//
// The zero value knows nobody. It is not safe for concurrent use.
type Places struct {
	members     []Member
	pool        map[jobs.AgentID]Member // those of them that are eligible
	came        map[jobs.AgentID]bool   // with the last change
	now, before map[jobs.ShardID]*ranking
	forgot      time.Time
}

// See takes the members as they are now, which must not change any more, and reports whether stewards may be others than
// before.
func (p *Places) See(members []Member) (changed bool) {
	p.forgetUnused()
	if slices.Equal(members, p.members) {
		return false
	}
	pool, came := map[jobs.AgentID]Member{}, map[jobs.AgentID]bool{}
	for _, m := range members {
		if !m.Eligible() {
			continue
		}
		pool[m.ID] = m
		if old, was := p.pool[m.ID]; !was || old.Class != m.Class {
			came[m.ID] = true
		}
	}
	if changed = len(came) > 0 || len(pool) < len(p.pool); changed {
		p.came, p.before, p.now = came, p.now, map[jobs.ShardID]*ranking{}
	}
	p.members, p.pool = members, pool
	return changed
}

// forgetUnused makes a new map, because a map never returns its memory.
func (p *Places) forgetUnused() {
	if p.now == nil || time.Since(p.forgot) < forgetPlacesEvery {
		return
	}
	kept := map[jobs.ShardID]*ranking{}
	for shard, r := range p.now {
		if r.used {
			r.used, kept[shard] = false, r
		}
	}
	p.now, p.before, p.forgot = kept, nil, time.Now()
}

// Stewards returns what Stewards does for the members that were seen last.
func (p *Places) Stewards(s jobs.ShardID) []Member {
	if known := p.now[s]; known != nil {
		known.used = true
		stewards := make([]Member, len(known.stewards))
		for i, id := range known.stewards {
			stewards[i] = p.pool[id]
		}
		return stewards
	}
	stewards := Stewards(s, p.candidates(s))
	ids := lists.Map(stewards, func(m Member) jobs.AgentID { return m.ID })
	if len(p.now) >= maxPlaces {
		clear(p.now) // most of their jobs have ended
	}
	if p.now != nil { // somebody was seen
		p.now[s] = &ranking{ids, true}
	}
	return stewards
}

// candidates returns members among whom a shard's stewards are.
func (p *Places) candidates(s jobs.ShardID) []Member {
	before, known := p.before[s]
	if !known {
		return p.members
	}
	few := make([]Member, 0, len(p.came)+len(before.stewards))
	for id := range p.came {
		few = append(few, p.pool[id]) // it may have another address since
	}
	for _, id := range before.stewards {
		m, here := p.pool[id]
		if !here || p.came[id] {
			return p.members
		}
		few = append(few, m)
	}
	return few
}
