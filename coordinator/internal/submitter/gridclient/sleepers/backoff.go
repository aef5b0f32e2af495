package sleepers

import (
	"maps"
	"sync"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
)

// After PCs were woken in vain, a client waits for minWakePause, and twice as long after each further attempt.
const (
	minWakePause = 5 * time.Minute
	maxWakePause = time.Hour
)

// Goal is the data for which a client has PCs woken.
type Goal struct {
	Shard jobs.ShardID
	Kind  Kind
}

// Kind is the kind of data in a Goal.
type Kind int

// The kinds of data.
const (
	Records Kind = iota // the reports of the shard
	Files               // a blob of the job
	Outcome             // enough reports to know that the job is over
)

// wakeBackoff keeps a command that waits all night from waking the same PCs again and again, if the data that it needs is on
// others. The zero value is ready, and it is safe for concurrent use.
type wakeBackoff struct {
	mu       sync.Mutex
	attempts map[Goal]wakeAttempt
}

// wakeAttempt is a period of wakeTimeout in which PCs may be woken, followed by a pause.
type wakeAttempt struct {
	ends  time.Time
	pause time.Duration
}

func (a wakeAttempt) pauseEnds() time.Time { return a.ends.Add(a.pause) }

// paused reports whether no PC may be woken for a goal now.
func (b *wakeBackoff) paused(goal Goal, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	a, found := b.attempts[goal]
	return found && !now.Before(a.ends) && now.Before(a.pauseEnds())
}

// woke records that PCs are being woken for a goal.
func (b *wakeBackoff) woke(goal Goal, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.attempts, func(_ Goal, a wakeAttempt) bool { return now.Sub(a.pauseEnds()) > maxWakePause })
	if b.attempts == nil {
		b.attempts = map[Goal]wakeAttempt{}
	}
	if last := b.attempts[goal]; !now.Before(last.ends) {
		pause := backoff.Doubling{First: minWakePause, Max: maxWakePause}.Next(last.pause)
		b.attempts[goal] = wakeAttempt{ends: now.Add(wakeTimeout), pause: pause}
	}
}

// reached records that the data has arrived.
func (b *wakeBackoff) reached(goal Goal) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.attempts, goal)
}
