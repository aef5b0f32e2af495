package peer

import (
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/jobs"
)

// healthTerm is how long a peer's last failure counts.
const healthTerm = time.Minute

// Health records the recent failures of other peers, so that one faulty peer does not delay each of many calls. Gossip takes up to
// minutes to find a peer that is off, and never finds one whose disk hangs. The record is neither stored nor shared.
//
// The zero value takes all peers to be healthy. All methods may be called concurrently.
type Health struct {
	mu    sync.Mutex // guards peers
	peers map[jobs.AgentID]failures
}

type failures struct {
	timeouts      int // since the last answer
	timedOutAt    time.Time
	storeFailedAt time.Time
}

// current returns the failures that still count.
func (f failures) current() failures {
	if time.Since(f.timedOutAt) >= healthTerm {
		f.timeouts, f.timedOutAt = 0, time.Time{}
	}
	if time.Since(f.storeFailedAt) >= healthTerm {
		f.storeFailedAt = time.Time{}
	}
	return f
}

func (h *Health) update(id jobs.AgentID, change func(*failures)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.peers == nil {
		h.peers = map[jobs.AgentID]failures{}
	}
	f := h.peers[id].current()
	change(&f)
	h.peers[id] = f
	maps.DeleteFunc(h.peers, func(_ jobs.AgentID, f failures) bool { return f.current() == failures{} })
}

// TimedOut records that a peer did not answer in time, or stopped in the middle of an answer.
func (h *Health) TimedOut(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.timeouts, f.timedOutAt = f.timeouts+1, time.Now() })
}

// Answered clears a peer's timeouts.
func (h *Health) Answered(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.timeouts, f.timedOutAt = 0, time.Time{} })
}

// FailedToStore records that a peer did not take a blob, or took far longer than the other holders.
func (h *Health) FailedToStore(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.storeFailedAt = time.Now() })
}

// Timeouts returns how many of a peer's recent calls in a row have timed out.
func (h *Health) Timeouts(id jobs.AgentID) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.peers[id].current().timeouts
}

// SortForReading moves the peers that have timed out to the end of a list, and returns the list.
func (h *Health) SortForReading(list []Member) []Member {
	return h.sort(list, func(f failures) time.Time { return f.timedOutAt })
}

// SortForStoring moves the peers that have timed out or failed to store a blob to the end of a list, and returns the list.
func (h *Health) SortForStoring(list []Member) []Member {
	return h.sort(list, func(f failures) time.Time {
		return slices.MaxFunc([]time.Time{f.timedOutAt, f.storeFailedAt}, time.Time.Compare)
	})
}

// sort puts the peer with the latest failure last.
func (h *Health) sort(list []Member, failedAt func(failures) time.Time) []Member {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := make(map[jobs.AgentID]time.Time, len(h.peers))
	for id, f := range h.peers {
		at[id] = failedAt(f.current())
	}
	slices.SortStableFunc(list, func(a, b Member) int { return at[a.ID].Compare(at[b.ID]) })
	return list
}
