package progress

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// WatchOptions describe a subscription to the client's poll loop.
type WatchOptions struct {
	// Runs returns the manifests to poll. The loop calls it before each poll, so the list may grow.
	Runs func() []records.Job
	// Prompt polls often enough to notice each finished unit soon. Otherwise only the end of the jobs is noticed soon.
	Prompt bool
	// Passive wakes no PC.
	Passive bool
}

// Poll is the status of a watch's manifests.
type Poll struct {
	At       time.Time // when the poll began
	Runs     []records.Job
	Statuses []Status // of Runs
	// Refusal ends a wait: the grid keeps refusing the login, usually because it was revoked.
	Refusal error
	// Unreachable is set once no peer has answered for outageAfter. The wait continues.
	Unreachable bool
}

// Watch is a subscription to the client's poll loop. The caller closes it.
type Watch struct {
	// Polls has only the latest poll, so a slow reader delays no other.
	Polls <-chan Poll

	tracker *Tracker
	options WatchOptions
	began   time.Time
	polls   chan Poll
}

// poller is the only loop that polls stewards for a client. It runs while there are watches.
type poller struct {
	mu   sync.Mutex // guards loop, and its watches and stale
	loop *pollLoop  // nil while there are no watches
}

type pollLoop struct {
	watches map[*Watch]bool
	stale   bool // jobs that were over must be asked for again
	stop    context.CancelFunc
	wake    chan struct{}
	stopped chan struct{}
}

// replace puts a value into a channel of capacity one that has no other sender, in place of an unread one.
func replace[T any](latest chan T, value T) {
	select {
	case <-latest:
	default:
	}
	latest <- value
}

// Watch subscribes to the poll loop, which then polls at once.
func (t *Tracker) Watch(o WatchOptions) *Watch {
	w, p := &Watch{tracker: t, options: o, began: time.Now(), polls: make(chan Poll, 1)}, &t.poller
	w.Polls = w.polls
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loop == nil {
		ctx, stop := context.WithCancel(context.Background())
		p.loop = &pollLoop{watches: map[*Watch]bool{}, stop: stop, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
		go t.runPolls(ctx, p.loop)
	} else {
		replace(p.loop.wake, struct{}{})
	}
	p.loop.watches[w], p.loop.stale = true, true
	return w
}

// Reopened makes the loop ask again for jobs that were over, because a lost result has to be recomputed.
func (w *Watch) Reopened() {
	p := &w.tracker.poller
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loop.stale = true
}

// Close ends the watch. After the last one it waits for the loop, so that the client can be closed.
func (w *Watch) Close() {
	p := &w.tracker.poller
	p.mu.Lock()
	loop := p.loop
	delete(loop.watches, w)
	last := len(loop.watches) == 0
	if last {
		p.loop = nil
	}
	p.mu.Unlock()
	if last {
		loop.stop()
		<-loop.stopped
	}
}

func (t *Tracker) runPolls(ctx context.Context, loop *pollLoop) {
	defer close(loop.stopped)
	follower := t.NewFollower()
	for {
		t.poller.mu.Lock()
		watches := slices.Collect(maps.Keys(loop.watches))
		if loop.stale {
			clear(follower.over)
		}
		loop.stale = false
		t.poller.mu.Unlock()
		delay := pollOnce(ctx, follower, watches)
		select {
		case <-ctx.Done():
			return
		case <-loop.wake:
		case <-time.After(delay):
		}
	}
}

// pollOnce polls for all watches together, and returns the shortest delay that any of them needs.
func pollOnce(ctx context.Context, follower *Follower, watches []*Watch) time.Duration {
	began, runs := time.Now(), make([][]records.Job, len(watches))
	wasUnreachable := follower.outage.isLong()
	statuses := follower.Poll(ctx, func() []records.Job {
		for i, w := range watches {
			runs[i] = w.options.Runs()
		}
		return slices.Concat(runs...)
	}, slices.ContainsFunc(watches, func(w *Watch) bool { return !w.options.Passive }))
	if wasUnreachable && !follower.outage.isLong() {
		await.Sleep(ctx, reconnectTime)
	}
	delay := maxPollDelay
	for i, w := range watches {
		poll := newPoll(began, runs[i], statuses)
		poll.Refusal, poll.Unreachable = follower.refusal, follower.outage.isLong()
		if w.options.Prompt {
			delay = min(delay, promptDelay(time.Since(w.began), len(statuses), time.Since(began)))
		} else {
			delay = min(delay, pollDelay(time.Since(w.began), poll.Statuses))
		}
		replace(w.polls, poll)
	}
	return delay
}

func newPoll(at time.Time, runs []records.Job, statuses map[jobs.JobID]Status) Poll {
	poll := Poll{At: at, Runs: runs, Statuses: make([]Status, len(runs))}
	for i, run := range runs {
		poll.Statuses[i] = statuses[run.ID]
	}
	return poll
}

// Await calls show after each poll of a watch until show reports that the wait is over.
func (t *Tracker) Await(ctx context.Context, o WatchOptions, show func(Poll) (over bool, err error)) error {
	w := t.Watch(o)
	defer w.Close()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case poll := <-w.Polls:
			if poll.Refusal != nil {
				return poll.Refusal
			}
			if over, err := show(poll); over || err != nil {
				return err
			}
		}
	}
}

// Over reports whether nothing of the polled manifests will run any more.
func (p Poll) Over() bool {
	return !slices.ContainsFunc(p.Statuses, func(s Status) bool { return !s.Over() })
}
