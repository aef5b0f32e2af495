//go:build linux || windows

package sandbox

import "fmt"

const (
	// maxStopsWithoutProgress is how many stops in a row with an unchanged checkpoint fail a unit.
	maxStopsWithoutProgress = 3
	// intervalGrowth is how many times longer a command may run after each such stop.
	intervalGrowth = 4
)

// restartProgress keeps a unit from restarting forever from the same checkpoint. A command that is stopped before it has anything
// new to save loses that run's work. It may only be slow to start, so it gets more time before it fails.
type restartProgress struct {
	stopsWithoutProgress int
	requestsToSkip       int
	isUrgent             bool // the latest request came early, such as before a shutdown
}

// record notes whether the command saved anything new before it exited. An error means that the unit has failed.
func (p *restartProgress) record(advanced bool) error {
	if advanced {
		*p = restartProgress{}
		return nil
	}
	if p.isUrgent { // The command may have had no time to advance.
		return nil
	}
	if p.stopsWithoutProgress++; p.stopsWithoutProgress >= maxStopsWithoutProgress {
		return fmt.Errorf("the unit makes no progress: it was stopped for a checkpoint %d times in a row and saved nothing new in "+
			"$GRID_CHECKPOINT; finish a step before checking $GRID_STOP, or set a longer checkpoint interval", p.stopsWithoutProgress)
	}
	intervals := 1
	for range p.stopsWithoutProgress {
		intervals *= intervalGrowth
	}
	p.requestsToSkip = intervals - 1
	return nil
}

// skipRequest reports whether to decline a request for a checkpoint. It declines only those of the checkpoint interval.
func (p *restartProgress) skipRequest(periodic bool) bool {
	if p.isUrgent = !periodic; p.isUrgent || p.requestsToSkip == 0 {
		return false
	}
	p.requestsToSkip--
	return true
}
