package restart

import (
	"errors"
	"maps"
	"time"
)

const (
	// minPoll and maxPoll bound the time between two polls, which is pollShare times the duration of one.
	minPoll, maxPoll = 20 * time.Millisecond, time.Second
	pollShare        = 100
	// maxLateness is by how much a poll may be late. Beyond that, the unit was probably frozen.
	maxLateness = 100 * time.Millisecond

	// The program runs for copyShare times as long as copies pause it. It can earn up to copyCredit of that in advance.
	copyShare  = 50
	copyCredit = time.Minute
	// maxRetryDelay bounds the time between two attempts, which grows while they fail.
	maxRetryDelay = 10 * time.Second
	// refreshInterval is the age at which a checkpoint that the agent has not asked for is replaced by a newer one.
	refreshInterval = 30 * time.Second
	// reportAfter is how long attempts may fail before the submitter is notified, unless that is most of the run.
	reportAfter = 10 * time.Minute
)

var (
	// ErrChanging means that the restart files changed before a copy was known to be complete.
	ErrChanging = errors.New("the restart files never stay unchanged for long enough; let the program save less often, such as every few minutes")
	// ErrTooLarge is wrapped in the error of a copy that exceeds the limits of a checkpoint.
	ErrTooLarge = errors.New("the unit's files are too large")

	errEmpty = errors.New("the restart files are empty")
)

// Unit is a running command. The errors of its methods explain to the submitter why there is no checkpoint.
type Unit interface {
	// Scan returns the restart files, and the CPU time of the command so far.
	Scan() (Files, time.Duration)
	// Copy takes a provisional copy of the unit's files. It fails unless the restart files are closed and still as given.
	Copy(Files) error
	// ConfirmUnchanged checks that the copied restart files are still closed and unchanged.
	ConfirmUnchanged() error
	// ConfirmRewritten checks that the only restart file no longer begins with the copied content.
	ConfirmRewritten() error
}

// Watcher follows the restart files of one run.
type Watcher struct {
	rhythm
	entries Entries
	unit    Unit
	files   Files

	polled   time.Time
	interval time.Duration

	state                          state
	savedAt, retryAt, affordableAt time.Duration

	missing      error // why the files have never been a full set; nil once they were
	failure      error // of the latest attempt; nil after a checkpoint
	failingSince time.Duration
}

// state describes what has become of the current version of the files.
type state int

const (
	settled  state = iota // it is a checkpoint, or cannot be one
	deferred              // it is copied only if no other follows soon
	wanted
	copied
)

// NewWatcher returns the Watcher of a command that is about to start.
func NewWatcher(entries Entries, unit Unit) *Watcher {
	w := &Watcher{entries: entries, unit: unit, polled: time.Now(), interval: minPoll, affordableAt: -copyCredit}
	w.files, _ = unit.Scan()
	w.missing = entries.check(w.files)
	return w
}

// UntilDue returns the time until the next call of Poll.
func (w *Watcher) UntilDue() time.Duration { return max(0, w.interval-time.Since(w.polled)) }

// Poll reports whether the unit's provisional copy has now proved complete. hasUnsent means that the agent has not yet asked for
// the previous checkpoint.
func (w *Watcher) Poll(hasUnsent bool) (isComplete bool) {
	start := time.Now()
	files, cpu := w.unit.Scan()
	next, elapsed := moment{w.now.wall, cpu}, start.Sub(w.polled)
	if elapsed <= w.interval+maxLateness {
		next.wall += elapsed
	}
	w.interval = min(max(minPoll, pollShare*time.Since(start)), maxPoll)
	defer func() { w.polled = time.Now() }()
	if maps.Equal(files, w.files) {
		w.now = next
		return w.advance()
	}
	isComplete = w.state == copied && w.confirmByChange(files, time.Since(w.polled))
	if w.state == wanted && w.failure == nil {
		w.fail(ErrChanging)
	}
	w.recordChange(next)
	w.accept(files, hasUnsent)
	return isComplete
}

// accept makes files the current version.
func (w *Watcher) accept(files Files, hasUnsent bool) {
	w.files, w.state = files, settled
	switch err := w.entries.check(files); {
	case err != nil && w.missing != nil:
		w.missing = err
	case err != nil: // The files were complete before, so the program is replacing them.
		w.fail(ErrChanging)
	case hasUnsent && w.now.wall-w.savedAt < refreshInterval:
		w.state, w.failure = deferred, nil
	default:
		w.state, w.missing = wanted, nil
	}
}

// advance takes the next step for files that have not changed since the previous poll.
func (w *Watcher) advance() (isComplete bool) {
	if w.state == deferred && w.quiet() >= maxQuiet {
		w.state = wanted
	}
	switch {
	case w.state == wanted && w.quiet() > 0 && w.now.wall >= max(w.retryAt, w.affordableAt):
		if w.attempt(func() error { return w.unit.Copy(w.files) }) {
			w.state = copied
		}
	case w.state == copied && w.quiet() >= minQuiet && w.isBetweenSaves():
		return w.confirm(w.unit.ConfirmUnchanged)
	}
	return false
}

// confirmByChange judges a copy whose files have changed again, within the unobserved time since the previous poll. If that
// time is longer than its usual gap, the program may have both finished the copied save and begun the next.
func (w *Watcher) confirmByChange(files Files, unobserved time.Duration) bool {
	if len(w.files) == 1 && len(files) == 1 && w.now.wall >= minQuiet && w.isBetweenSaves() && w.isRegular(unobserved) {
		return w.confirm(w.unit.ConfirmRewritten)
	}
	w.fail(ErrChanging)
	return false
}

func (w *Watcher) confirm(check func() error) bool {
	if !w.attempt(check) {
		return false
	}
	w.state, w.failure, w.savedAt = settled, nil, w.now.wall
	return true
}

// attempt runs a step that pauses the program, and reports whether it succeeded.
func (w *Watcher) attempt(step func() error) bool {
	start := time.Now()
	err := step()
	price := min(copyShare*time.Since(start), reportAfter/2) // The step may have been frozen for hours.
	w.affordableAt = max(w.affordableAt, w.now.wall-copyCredit) + price
	if err != nil {
		w.state = wanted
		w.fail(err)
	}
	return err == nil
}

func (w *Watcher) fail(err error) {
	if w.failure == nil {
		w.failingSince = w.now.wall
	}
	w.failure, w.retryAt = err, w.now.wall+min((w.now.wall-w.failingSince)/10, maxRetryDelay)
}

// Problem returns why the unit gets no checkpoints, or nil if there is no lasting obstacle.
func (w *Watcher) Problem() error {
	switch {
	case w.missing != nil:
		return w.missing
	case errors.Is(w.failure, ErrTooLarge) || w.now.wall-w.failingSince >= min(max(minQuiet, w.now.wall/2), reportAfter):
		return w.failure
	}
	return nil
}

// Finish takes the last look at the files, after the command has ended.
func (w *Watcher) Finish() {
	if files, _ := w.unit.Scan(); w.missing != nil && !maps.Equal(files, w.files) {
		w.missing = w.entries.check(files)
	}
}
