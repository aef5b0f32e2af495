package progress

import (
	"time"
)

const (
	// outageAfter is how long a client must try in vain before the grid counts as unreachable. A laptop that has just woken
	// needs less time to reconnect.
	outageAfter = time.Minute
	// maxAttemptGap bounds the time that counts between two attempts, because the computer may have slept in between.
	maxAttemptGap = 15 * time.Second
	// reconnectTime delays the first poll after an outage. Each connection has its own backoff, so calls to most peers still fail
	// when the first one answers. It covers the handshake timeout and the longest backoff of package rpc.
	reconnectTime = 30 * time.Second
)

// outage measures how long no peer has answered. The zero value means that the last attempt has succeeded.
type outage struct {
	lastFailure time.Time
	length      time.Duration
}

func (o *outage) recordAttempt(answered bool, now time.Time) {
	if answered {
		*o = outage{}
		return
	}
	if !o.lastFailure.IsZero() {
		o.length += min(now.Sub(o.lastFailure), maxAttemptGap)
	}
	o.lastFailure = now
}

func (o *outage) isLong() bool { return o.length >= outageAfter }

// UnreachableMessage explains Poll.Unreachable to a person who waits.
const UnreachableMessage = "cannot reach the grid, still trying: check the network; submitted jobs keep running without this computer"

// OutageNotice produces one message when the grid becomes unreachable during a wait, and one when it is back. The zero value is
// ready for use.
type OutageNotice struct{ unreachable bool }

// Next returns the message to show after a poll, or "".
func (n *OutageNotice) Next(p Poll) string {
	if p.Unreachable == n.unreachable {
		return ""
	}
	if n.unreachable = p.Unreachable; p.Unreachable {
		return UnreachableMessage
	}
	return "the grid is reachable again"
}
