package collect

import (
	"time"

	"idlegrid/jobs/backoff"
)

const (
	// pausePerUnit lengthens the pause between rounds for a large job, because each round examines all units.
	pausePerUnit = 20 * time.Microsecond
	maxPause     = 30 * time.Second

	// A prompt collector pauses for promptPausePerPull times as long as pulling the reports took, up to maxPromptPause.
	promptPausePerPull = 3
	maxPromptPause     = 2 * time.Second

	// Any other one saves the stewards' time. It pauses for at least minPause and pauseFactor times the pull, and for
	// that fraction of the time that it has waited.
	minPause    = 500 * time.Millisecond
	pauseFactor = 20

	// minRetryDelay and maxRetryDelay bound the time until a round that left results behind is repeated.
	minRetryDelay = 50 * time.Millisecond
	maxRetryDelay = 10 * time.Second
)

// jobState is the stewards' view of a job.
type jobState struct {
	finished uint64 // units
	over     bool   // no more units will run
	ended    bool   // the job is sealed, cancelled or expired
}

// pace decides after which polls a collector makes a round.
type pace struct {
	units  uint64
	prompt bool
	began  time.Time

	last       jobState  // at the last round
	notBefore  time.Time // of the next round
	retryAt    time.Time // zero if the last round left nothing behind
	retryDelay time.Duration
}

func newPace(units uint64, prompt bool) *pace {
	p := &pace{units: units, prompt: prompt, began: time.Now()}
	if !prompt { // A short job then needs only one round.
		p.notBefore = p.began.Add(p.pause(0))
	}
	return p
}

func (p *pace) due(now jobState) bool {
	if now.over && !p.last.over || now.ended {
		return true
	}
	p.last.over = p.last.over && now.over // A lost result has reopened the job.
	retry := !p.retryAt.IsZero() && !time.Now().Before(p.retryAt)
	return (retry || now.finished != p.last.finished) && !time.Now().Before(p.notBefore)
}

// after records a round. behind means that it got less than the stewards have counted, and advanced that it got something.
func (p *pace) after(now jobState, behind, advanced bool, pullTime time.Duration) {
	p.last, p.notBefore, p.retryAt = now, time.Now().Add(p.pause(pullTime)), time.Time{}
	if advanced || !behind {
		p.retryDelay = 0
	}
	if behind {
		p.retryDelay = backoff.Doubling{First: minRetryDelay, Max: maxRetryDelay}.Next(p.retryDelay)
		p.retryAt = time.Now().Add(p.retryDelay)
	}
}

func (p *pace) pause(pullTime time.Duration) time.Duration {
	forSize := min(time.Duration(p.units)*pausePerUnit, maxPause)
	if p.prompt {
		return max(forSize, min(promptPausePerPull*pullTime, maxPromptPause))
	}
	return max(forSize, minPause, min(pauseFactor*pullTime, 3*maxPause), min(time.Since(p.began)/pauseFactor, maxPause))
}
