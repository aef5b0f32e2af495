// Package loop lets the worker's components do slow work without locks. A component starts a task in a goroutine of its own.
// The task returns an Event, which runs in the worker's goroutine and is the only part that touches the component's state.
package loop

import (
	"sync/atomic"
	"time"

	"idlegrid/jobs/await"
)

// Event applies the result of a task. It runs in the worker's goroutine.
type Event func(now time.Time)

// Loop connects background tasks to the worker's goroutine.
type Loop struct {
	// Events delivers the results of tasks. It is unbuffered, so a sender knows that its event is being run.
	Events chan Event
	// Nudges receives a value when the worker should take a step although no task has ended.
	Nudges chan struct{}

	pending atomic.Int64 // tasks whose events have not run yet
}

// New returns a Loop without tasks.
func New() *Loop {
	return &Loop{Events: make(chan Event), Nudges: make(chan struct{}, 1)}
}

// Go runs a task in the background and delivers the event that it returns. A running task may call it too.
func (l *Loop) Go(task func() Event) {
	l.pending.Add(1)
	go func() {
		event := task()
		l.Events <- func(now time.Time) {
			l.pending.Add(-1)
			event(now)
		}
	}()
}

// Nudge asks for a step. It never blocks, and any goroutine may call it.
func (l *Loop) Nudge() {
	await.Wake(l.Nudges)
}

// Drain runs events until all tasks have ended, including the tasks that those events start.
func (l *Loop) Drain() {
	for l.pending.Load() > 0 {
		(<-l.Events)(time.Now())
	}
}
