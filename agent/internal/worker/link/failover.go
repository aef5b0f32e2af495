package link

import (
	"maps"
	"math"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/when"
)

const (
	// failuresPerSteward is how many exchanges may fail before the next steward is tried.
	failuresPerSteward = 2
	// distrustPeriod is how long a steward is skipped after it kept a shard from making progress.
	distrustPeriod = time.Hour
	// stallMargin allows for leases that were granted just before a shard stalled. Those last up to ten minutes.
	stallMargin = 15 * time.Minute
	// maxBundleTime bounds the stall timeout of bundles with many long units.
	maxBundleTime = 24 * time.Hour
)

// failover chooses among a shard's stewards.
type failover struct {
	current   jobs.AgentID               // the steward that was called last
	skipUntil map[jobs.AgentID]time.Time // stewards to avoid
	failures  int                        // exchanges in a row without an answer
	lastError error
}

// choose returns the first steward that is not skipped. All agents that reach that steward choose the same one, which matters
// because two stewards of a shard would lease each unit twice.
func (f *failover) choose(candidates []peer.Member, now time.Time) peer.Member {
	maps.DeleteFunc(f.skipUntil, func(_ jobs.AgentID, until time.Time) bool { return now.After(until) })
	for _, m := range candidates {
		if _, skipped := f.skipUntil[m.ID]; !skipped {
			f.current = m.ID
			return m
		}
	}
	clear(f.skipUntil)
	f.current = candidates[0].ID
	return candidates[0]
}

func (f *failover) skipCurrent(until time.Time) {
	if f.skipUntil == nil {
		f.skipUntil = map[jobs.AgentID]time.Time{}
	}
	f.skipUntil[f.current] = when.Later(f.skipUntil[f.current], until)
}

// recordFailure counts a failed exchange and returns the delay before the next. The delay grows once every steward has failed.
func (f *failover) recordFailure(err error, skipUntil time.Time) time.Duration {
	f.failures++
	f.lastError = err
	if f.failures%failuresPerSteward == 0 {
		f.skipCurrent(skipUntil)
	}
	return backoff.Doubling{First: time.Second, Max: PollInterval}.After(f.failures / (failuresPerSteward * peer.Copies))
}

// Steward returns the steward that was called last, which is the one that granted the leases.
func (l *Link) Steward() jobs.AgentID { return l.failover.current }

// LastError returns why the last failed exchange failed.
func (l *Link) LastError() error { return l.failover.lastError }

// Distrust skips the current steward for an hour.
func (l *Link) Distrust(now time.Time) { l.failover.skipCurrent(now.Add(distrustPeriod)) }

// SkipsSteward reports whether the next exchange will avoid the current steward.
func (l *Link) SkipsSteward() bool {
	_, skipped := l.failover.skipUntil[l.failover.current]
	return skipped
}

// progress detects a shard whose count of open units does not drop, as reported by its current steward.
type progress struct {
	timeout      time.Duration
	fewestOpen   uint64
	stalledFor   time.Duration // the time since fewestOpen last dropped in which this agent could run units
	countedUntil time.Time
}

// stallTimeout uses even a default timeout in full. With a shorter time, each steward in turn would lease an endless loop again.
func stallTimeout(m *manifest.Manifest) time.Duration {
	if m.Timeout > maxBundleTime/time.Duration(m.Bundle) {
		return maxBundleTime + stallMargin
	}
	return m.Timeout*time.Duration(m.Bundle) + stallMargin
}

// reset starts the observation of another steward.
func (p *progress) reset(now time.Time) {
	p.fewestOpen = math.MaxUint64
	p.restartTimer(now)
}

func (p *progress) restartTimer(now time.Time) { p.stalledFor, p.countedUntil = 0, now }

// observe takes the steward's count of open units and reports whether the shard has stalled.
func (p *progress) observe(open uint64, e Effect, now time.Time) (stalled bool) {
	if e.CouldRun && !e.Preempting {
		since := p.countedUntil
		if now.Sub(since) > maxPollInterval { // The shard is one of very many, so others may have had the slots meanwhile.
			since = when.Later(since, e.SlotsFullAt)
		}
		p.stalledFor += now.Sub(since)
	}
	p.countedUntil = now
	if open < p.fewestOpen {
		p.fewestOpen, p.stalledFor = open, 0
	}
	return open > 0 && p.stalledFor > p.timeout
}
