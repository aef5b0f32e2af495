//go:build linux || windows

package sandbox

import (
	"time"

	gridv1 "idlegrid/proto/grid/v1"
)

// restartBackgroundTime replaces BackgroundTime if the command has exited for a checkpoint, because the PC may be about to sleep.
const restartBackgroundTime = time.Second

// backgroundWait is the wait for a unit's other processes after its command has exited.
type backgroundWait struct {
	*unit
	waited     time.Duration
	isReported bool
}

// nextPoll returns the time until the next check for those processes, or 0 if their time is over. The first checks come quickly, because
// most such processes are helpers that end with the command.
func (w *backgroundWait) nextPoll() (time.Duration, error) {
	limit := BackgroundTime
	if w.asksForRestart() {
		limit = restartBackgroundTime
	}
	if w.waited >= limit {
		return 0, nil
	}
	interval := min(max(w.waited/4, time.Millisecond), checkInterval)
	if w.isReported {
		return interval, nil
	}
	w.isReported = true
	return interval, w.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_AwaitsBackground{AwaitsBackground: true}})
}

// count adds the time of one poll. Any time beyond its longest interval was spent frozen.
func (w *backgroundWait) count(start time.Time) { w.waited += min(time.Since(start), checkInterval) }
