package night

import (
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
)

const (
	// restartFor is how long one attempt to restart a job lasts. It allows for a second choice of PCs if the first do not answer,
	// and ends before those that did answer can be asleep again.
	restartFor = 80 * time.Second
	// After an attempt that changed nothing, the next one waits for minRestartPause, and then twice as long each time.
	minRestartPause = 30 * time.Minute
	maxRestartPause = 8 * time.Hour
)

// jobState is the part of a job whose change makes another attempt worthwhile.
type jobState struct {
	open    uint64 // units
	control uint64 // the sequence of its settings
}

// restart spaces the attempts to wake PCs for one job, so that a job which no PC can finish does not keep the office awake.
type restart struct {
	state      jobState
	began      time.Time // the last attempt
	pause      time.Duration
	considered map[jobs.AgentID]bool // the PCs that could be woken at or since the last regular attempt
}

// due reports whether an attempt is under way. A PC that has become wakeable, as when its hours open, starts one at once.
func (r *restart) due(state jobState, wakeable []jobs.AgentID, now time.Time) bool {
	switch {
	case r.began.IsZero() || state != r.state:
		*r = restart{state: state, began: now, pause: minRestartPause, considered: map[jobs.AgentID]bool{}}
	case now.Sub(r.began) >= r.pause:
		r.began, r.pause = now, backoff.Doubling{First: minRestartPause, Max: maxRestartPause}.Next(r.pause)
		clear(r.considered)
	}
	for _, pc := range wakeable {
		if !r.considered[pc] {
			r.began, r.considered[pc] = now, true
		}
	}
	return now.Sub(r.began) < restartFor
}
