package peer

import (
	"slices"
	"sync"
	"time"

	"idlegrid/jobs"
)

const (
	// failureTerm is how long other peers are preferred to one that has failed.
	failureTerm = time.Minute
	// repairFailureTerm spans many rounds of repair, because every failed attempt uses up some of the repair budget.
	repairFailureTerm = time.Hour
	// strikeTerm is how long a peer's strikes count after its last one.
	strikeTerm = time.Hour
)

// Health records the failures of other peers, so that one faulty peer does not delay each of many calls. Gossip takes up to
// minutes to find a peer that is off, and never finds one whose disk hangs. The record is neither stored nor sent to peers.
//
// The zero value takes all peers to be healthy. All methods may be called concurrently.
type Health struct {
	mu    sync.Mutex // guards peers
	peers map[jobs.AgentID]failures
}

type failures struct {
	timeouts                                            int // since the last answer
	timedOutAt, silentAt, storeFailedAt, repairFailedAt time.Time

	strikes  int
	struckAt time.Time
}

func (h *Health) of(id jobs.AgentID) failures {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.peers[id]
}

func (h *Health) update(id jobs.AgentID, change func(*failures)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.peers == nil {
		h.peers = map[jobs.AgentID]failures{}
	}
	f := h.peers[id]
	change(&f)
	h.peers[id] = f
}

// TimedOut records that a peer did not answer a request for blobs in time, or stopped in the middle of an answer.
func (h *Health) TimedOut(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.timeouts, f.timedOutAt = f.timeouts+1, time.Now() })
}

// Answered clears a peer's timeouts and its silence.
func (h *Health) Answered(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.timeouts, f.timedOutAt, f.silentAt = 0, time.Time{}, time.Time{} })
}

// SetSilent records whether a peer failed to answer even pings. It leaves the timeouts: a peer whose disk hangs answers pings.
func (h *Health) SetSilent(id jobs.AgentID, silent bool) {
	h.update(id, func(f *failures) {
		if f.silentAt = (time.Time{}); silent {
			f.silentAt = time.Now()
		}
	})
}

// FailedToStore records that a peer did not take a blob, or took far longer than the other holders.
func (h *Health) FailedToStore(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.storeFailedAt = time.Now() })
}

// FailedRepair records that repair could not add a replica at a peer. The fault may be the source's, so only repair avoids the peer.
func (h *Health) FailedRepair(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.repairFailedAt = time.Now() })
}

// AddStrike records that a peer sent wrong bytes for a blob.
func (h *Health) AddStrike(id jobs.AgentID) {
	h.update(id, func(f *failures) { f.strikes, f.struckAt = f.recentStrikes()+1, time.Now() })
}

// Strikes returns how many wrong blobs a peer has sent recently.
func (h *Health) Strikes(id jobs.AgentID) int { return h.of(id).recentStrikes() }

func (f failures) recentStrikes() int {
	if time.Since(f.struckAt) >= strikeTerm {
		return 0
	}
	return f.strikes
}

// IsSilent reports whether a peer was silent at the last contact, however long ago that was.
func (h *Health) IsSilent(id jobs.AgentID) bool { return !h.of(id).silentAt.IsZero() }

// Timeouts returns how many requests to a peer have timed out in a row, or zero if none has done so after the given time.
func (h *Health) Timeouts(id jobs.AgentID, after time.Time) int {
	if f := h.of(id); f.timedOutAt.After(after) {
		return f.timeouts
	}
	return 0
}

// SortForReading moves the peers that have recently timed out or been silent to the end of a list, and returns the list.
func (h *Health) SortForReading(list []Member) []Member {
	return h.sort(list, failureTerm, func(f failures) time.Time { return latest(f.timedOutAt, f.silentAt) })
}

// SortForStoring does the same for the peers that have recently failed to store a blob. A late read does not count, because it
// would keep results off the only always-on agent.
func (h *Health) SortForStoring(list []Member) []Member {
	return h.sort(list, failureTerm, func(f failures) time.Time { return f.storeFailedAt })
}

// SortForRepair moves the peers at which repair has failed to the end of a list, and returns the list. Slow peers keep their rank.
func (h *Health) SortForRepair(list []Member) []Member {
	return h.sort(list, repairFailureTerm, func(f failures) time.Time { return f.repairFailedAt })
}

// sort puts the peer with the latest failure last. It ignores failures that are older than term.
func (h *Health) sort(list []Member, term time.Duration, failedAt func(failures) time.Time) []Member {
	h.mu.Lock()
	defer h.mu.Unlock()
	oldest := time.Now().Add(-term)
	key := func(m Member) time.Time { return latest(oldest, failedAt(h.peers[m.ID])) }
	slices.SortStableFunc(list, func(a, b Member) int { return key(a).Compare(key(b)) })
	return list
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
