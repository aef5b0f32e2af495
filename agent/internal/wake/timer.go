package wake

import (
	"hash/crc32"
	"net/netip"
	"time"

	"idlegrid/agent/peer"
)

const (
	// defaultSpacing is the time between two timer wakes in a subnet.
	defaultSpacing = 10 * time.Minute
	// minTurns makes a PC wait for at least so many spacings between two of its own timer wakes.
	minTurns = 6
	// maxTurns keeps every PC's turn within the horizon. A larger subnet has more frequent timer wakes instead.
	maxTurns = 72
	// timerHorizon is how far ahead a timer is set at most. Many real-time clocks fire a later timer too early.
	timerHorizon = 24*time.Hour - 10*time.Minute

	// A resume counts as the timer's if it comes between timerEarly before and timerLate after the timer's time.
	timerEarly = 10 * time.Second
	timerLate  = 90 * time.Second
)

// Turn is a PC's place among the timers of its subnet.
type Turn struct {
	Subnet   netip.Prefix
	Rank, Of int
	// TimerOnly is set if no packet can wake the PC. It then takes every turn that it may, because peers cannot call it.
	TimerOnly bool
}

// Turn returns this PC's place among the PCs of a subnet that have the policy key wake.
func (b *Board) Turn(subnet netip.Prefix) Turn {
	t := Turn{Subnet: subnet, Of: 1}
	for _, n := range b.all() {
		if n.Agent == b.self || n.Subnet != subnet || n.voucher.Class != peer.Office {
			continue
		}
		if t.Of++; n.Agent.Compare(b.self) < 0 {
			t.Rank++
		}
	}
	return t
}

// NextTimer returns when a PC that goes to sleep now should wake to check for work, or zero for never. last is when its timer
// last woke it, and a zero spacing means the default. PCs that agree on their turns spread evenly without talking. It is pure.
func NextTimer(t Turn, windows Windows, spacing time.Duration, last, now time.Time) time.Time {
	if spacing < time.Second {
		spacing = defaultSpacing
	}
	period := spacing * time.Duration(min(max(minTurns, t.Of), maxTurns))
	if t.TimerOnly {
		period = spacing * minTurns
	}
	subnetOffset := spacing / 1024 * time.Duration(crc32.ChecksumIEEE([]byte(t.Subnet.String()))%1024)
	offset := period/time.Duration(t.Of)*time.Duration(t.Rank) + subnetOffset
	earliest := now.Add(spacing / 10) // A timer that fires while the PC is still suspending would be lost.
	if afterLast := last.Add(spacing * minTurns); isPending(earliest, afterLast, spacing*minTurns) {
		earliest = afterLast
	}
	for at := earliest.Add(-offset).Truncate(period).Add(offset); at.Sub(now) < timerHorizon; at = at.Add(period) {
		if !at.Before(earliest) && windows.Allow(at) {
			return at
		}
	}
	return time.Time{}
}

// CausedResume reports whether a timer explains a resume.
func CausedResume(timer, resumedAt time.Time) bool {
	late := resumedAt.Sub(timer)
	return late >= -timerEarly && late <= timerLate
}
