package replica

import (
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// poolView is the pool as one round of repair sees it.
type poolView struct {
	online    []peer.Member           // agents that accept blobs, sorted by ID
	recent    []peer.Member           // those, and the agents that are off and whose replicas still count
	boots     map[jobs.AgentID]uint64 // the boot counter of every member, including draining ones
	changedAt time.Time               // when online last changed
	version   uint64                  // counts the changes of online and boots
	places    peer.Places
	updatedAt time.Time // when the round began
}

func (v *poolView) update(online, recent []peer.Member, boots map[jobs.AgentID]uint64) {
	slices.SortFunc(online, func(a, b peer.Member) int { return a.ID.Compare(b.ID) })
	if v.places.See(online) {
		v.changedAt = time.Now()
		v.version++
	} else if !maps.Equal(v.boots, boots) {
		v.version++
	}
	isRecent := make(map[jobs.AgentID]bool, len(recent))
	for _, m := range recent {
		isRecent[m.ID] = true
	}
	for _, m := range online {
		if !isRecent[m.ID] {
			recent = append(recent, m)
		}
	}
	v.online, v.recent, v.boots, v.updatedAt = online, recent, boots, time.Now()
}

func (v *poolView) isOnline(id jobs.AgentID) bool {
	_, found := slices.BinarySearchFunc(v.online, id, func(m peer.Member, id jobs.AgentID) int { return m.ID.Compare(id) })
	return found
}

// isMember is like isOnline, but includes draining agents, which still serve blobs.
func (v *poolView) isMember(id jobs.AgentID) bool {
	_, found := v.boots[id]
	return found
}
