package wake

import (
	"time"

	"idlegrid/jobs"
)

// A PC that leaves the pool unannounced is not woken until its Availability.Delay has passed. A peer that did not see it leave counts from
// its own start or resume, and asks other peers whenever it syncs.

// Resumed must be called after this machine's sleep, in which other PCs may have come and gone.
func (b *Board) Resumed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watchingSince = wallClock()
	clear(b.left)
}

// delays returns the absent PCs whose availability has a delay, and whether each is still running.
func (b *Board) delays(now time.Time) map[jobs.AgentID]bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	running := map[jobs.AgentID]bool{}
	for id, n := range b.notices {
		if _, present := b.joined[id]; present || n.Availability == nil || n.Availability.Delay == 0 {
			continue
		}
		since, seen := b.left[id]
		if !seen {
			since = b.watchingSince
		}
		running[id] = now.Sub(since).Abs() < n.Availability.Delay
	}
	return running
}

// runningDelays lists the PCs about which this peer asks others.
func (b *Board) runningDelays() (pcs [][]byte) {
	for id, running := range b.delays(wallClock()) {
		if running {
			pcs = append(pcs, id[:])
		}
	}
	return pcs
}

// passedDelays answers a peer's runningDelays.
func (b *Board) passedDelays(asked [][]byte) (passed [][]byte, _ error) {
	delays := b.delays(wallClock())
	for _, raw := range asked[:min(len(asked), maxNotices)] {
		id, err := jobs.KeyIDFromBytes(raw)
		if err != nil {
			return nil, err
		}
		if running, absent := delays[id]; absent && !running {
			passed = append(passed, raw)
		}
	}
	return passed, nil
}

// endDelays applies a peer's passedDelays, except to PCs that this peer has seen leave.
func (b *Board) endDelays(passed [][]byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, raw := range passed[:min(len(passed), maxNotices)] {
		id, err := jobs.KeyIDFromBytes(raw)
		if err != nil {
			return err
		}
		if _, seen := b.left[id]; !seen && b.notices[id] != nil {
			b.left[id] = time.Time{}
		}
	}
	return nil
}
