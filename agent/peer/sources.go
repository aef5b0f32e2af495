package peer

import (
	"cmp"
	"slices"

	"idlegrid/jobs"
)

const (
	// maxSources bounds the agents that are asked for a blob.
	maxSources = 64
	// maxNeighbours bounds those in the reader's subnet that are asked before others who are more likely to have it.
	maxNeighbours = 4
)

// Sources returns the peers that a reader asks for a blob, in order: agents in its subnet, which may have downloaded the blob,
// then known holders, assigned holders, and other agents. The other agents matter because a growing pool lowers the rank of the
// original holders. Each reader has its own order, which spreads the load. The coordinator comes last: it keeps the programs and
// inputs of live jobs, in case all of their holders are off.
func Sources(self jobs.AgentID, d jobs.Digest, members []Member, known ...jobs.AgentID) []Member {
	var reader Member // without an address where it is not in the pool
	var last []Member
	draining := map[jobs.AgentID]bool{}
	able := make([]Member, 0, len(members))
	for _, m := range members {
		if m.ID == self {
			reader = m
			continue
		}
		if m.Role == Coordinator {
			last = append(last, m)
			continue
		}
		if m.Draining {
			draining[m.ID], m.Draining = true, false // Rank would leave it out.
		}
		m.Reachable = m.Reachable || slices.Contains(known, m.ID)
		able = append(able, m)
	}
	likely := map[jobs.AgentID]int{}
	for i, m := range Holders(d, able, 2*Copies) {
		likely[m.ID] = 1 + i/Copies
	}
	for _, id := range known {
		likely[id] = 0
	}
	list := Rank(append(self[:], d[:]...), able, len(able))
	for i := range list {
		list[i].Draining = draining[list[i].ID]
	}
	return append(nearest(reader, list, likely), last...)
}

// nearest sorts members by their distance from the reader and by their value in likely, the lowest first. A PC in use never counts
// as near, and follows the equally likely PCs. A draining PC follows all other likely sources, because its network may be metered.
func nearest(reader Member, list []Member, likely map[jobs.AgentID]int) []Member {
	const neighbour, far, rest = 3, 4, 8
	order := map[jobs.AgentID]int{}
	neighbours := 0
	for _, m := range list {
		likelihood, is := likely[m.ID]
		near := reader.Address != "" && SameSubnet(reader, m) && !m.InUse()
		switch {
		case is && m.Draining:
			order[m.ID] = rest - 1
		case m.Draining:
			order[m.ID] = rest + 1
		case is && near:
			order[m.ID] = likelihood
		case is:
			order[m.ID] = far + likelihood
		case near && neighbours < maxNeighbours:
			neighbours++
			order[m.ID] = neighbour
		default:
			order[m.ID] = rest
		}
		if order[m.ID] *= 2; m.InUse() {
			order[m.ID]++
		}
	}
	slices.SortStableFunc(list, func(a, b Member) int { return cmp.Compare(order[a.ID], order[b.ID]) })
	return list[:min(len(list), maxSources)]
}
