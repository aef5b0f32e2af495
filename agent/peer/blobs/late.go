package blobs

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// lateTerm is how long other peers are preferred to a late one.
const lateTerm = time.Minute

// late records the peers whose transfers timed out or took far longer than the others'. Each would otherwise delay every one of
// many blobs.
type late struct {
	mu sync.Mutex // guards at
	at map[jobs.AgentID]time.Time
}

func (l *late) add(id jobs.AgentID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at == nil {
		l.at = make(map[jobs.AgentID]time.Time)
	}
	l.at[id] = time.Now()
}

// last moves the late peers to the end of a list, and returns it.
func (l *late) last(list []peer.Member) []peer.Member {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, at := range l.at {
		if time.Since(at) >= lateTerm {
			delete(l.at, id)
		}
	}
	slices.SortStableFunc(list, func(a, b peer.Member) int { return cmp.Compare(l.at[a.ID].Unix(), l.at[b.ID].Unix()) })
	return list
}
