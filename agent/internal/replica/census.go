package replica

import (
	"time"

	"idlegrid/agent/peer"
)

// census counts the replicas of one blob.
type census struct {
	isPack      bool
	wanted      int  // Need.Replicas
	poolSize    int  // online agents that accept blobs
	known       int  // all holders, however long they have been off
	expected    int  // holders that are online, or were so recently that they are expected back
	online      int  // holders that are online
	storedLocal bool // this agent has a copy
}

func (c census) target() int { return min(c.wanted, c.poolSize) }

// isUrgent reports whether too few replicas are online.
func (c census) isUrgent() bool { return c.online < min(minOnline, c.target()) }

// isIncomplete reports whether a pack lacks replicas even if every holder comes back. A result is accepted with two, and must
// not wait minutes for its third.
func (c census) isIncomplete() bool { return c.isPack && c.known < c.target() }

// needsReplica reports whether a replica should be added now. Replicas on PCs that are off still count, so an evening or a
// weekend moves nothing unless it leaves fewer than two online.
func (c census) needsReplica(now time.Time) bool {
	switch {
	case c.wanted == 0:
		return false
	case c.online == 0:
		return c.storedLocal // Otherwise there is no source.
	case c.isUrgent():
		return true
	}
	return c.expected < c.target() && (c.isIncomplete() || !isRushHour(now))
}

func (c census) addTo(counts *peer.BlobCounts) {
	switch {
	case c.online == 0:
		counts.None++
	case c.isUrgent() || c.expected < c.target():
		counts.Few++
	default:
		counts.Enough++
	}
}

// isRushHour reports whether office PCs are being switched on or off at this time of day.
func isRushHour(now time.Time) bool {
	local := now.Local()
	minute := local.Hour()*60 + local.Minute()
	return minute >= 7*60+30 && minute < 9*60+30 || minute >= 17*60 && minute < 19*60+30
}
