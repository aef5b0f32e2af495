package service

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"idlegrid/jobs"
)

const (
	// maxEvents bounds the events that wait for the handler.
	maxEvents = 64
	// handlerTimeout is the time that Windows allows a program before sleep. It also bounds the wait before a shutdown.
	handlerTimeout = 2 * time.Second
)

// From winuser.h.
const (
	pbtSuspend           = 0x4
	pbtResumeSuspend     = 0x7
	pbtResumeAutomatic   = 0x12
	deviceNotifyCallback = 2
)

var (
	powrprof                = windows.NewLazySystemDLL("powrprof.dll")
	registerSuspendResume   = powrprof.NewProc("PowerRegisterSuspendResumeNotification")
	unregisterSuspendResume = powrprof.NewProc("PowerUnregisterSuspendResumeNotification")
)

// Watch calls handle for each event until ctx ends. It works only in a service. The bus address is for Linux, and is ignored.
func Watch(ctx context.Context, _ string, log *slog.Logger, handle Handler) error {
	m, ok := ctx.Value(managerKey{}).(*manager)
	if !ok {
		return jobs.Errorf(jobs.Unsupported, "Windows reports sleep and shutdown only to services, and this program was started by hand")
	}
	unregister, err := registerPowerCallback(m.events.powerCallback)
	if err != nil {
		log.Warn("cannot register for suspend notifications; this PC may sleep before the agent has notified its peers", "err", err)
		unregister = func() error { return nil }
	}
	m.events.deliver(ctx, handle)
	return unregister()
}

// registerPowerCallback has Windows call callback for each power event, and wait for it.
func registerPowerCallback(callback func(event uint32)) (unregister func() error, err error) {
	if err := errors.Join(registerSuspendResume.Find(), unregisterSuspendResume.Find()); err != nil {
		return nil, err
	}
	// DEVICE_NOTIFY_SUBSCRIBE_PARAMETERS
	parameters := &struct{ callback, context uintptr }{callback: windows.NewCallback(func(_ uintptr, event uint32, _ uintptr) uintptr {
		callback(event)
		return 0
	})}
	var registration uintptr
	//nolint:gosec // a system call
	code, _, _ := registerSuspendResume.Call(deviceNotifyCallback, uintptr(unsafe.Pointer(parameters)), uintptr(unsafe.Pointer(&registration)))
	if uint32(code) != 0 {
		return nil, windows.Errno(uint32(code))
	}
	return func() error {
		defer runtime.KeepAlive(parameters)
		if code, _, _ := unregisterSuspendResume.Call(registration); uint32(code) != 0 {
			return windows.Errno(uint32(code))
		}
		return nil
	}, nil
}

// eventQueue passes events to the handler. Power events arrive twice: through the callback, for which Windows waits, and as
// service controls, for which it does not. The controls are the fallback.
type eventQueue struct {
	pending chan queuedEvent
	watched atomic.Bool // a handler is reading pending

	mu            sync.Mutex
	lastPower     queuedEvent
	callbackWorks bool // the callback has reported a suspend
}

type queuedEvent struct {
	event   Event
	handled chan struct{} // closed when the handler has returned
}

func newEventQueue() *eventQueue { return &eventQueue{pending: make(chan queuedEvent, maxEvents)} }

// add queues an event. It drops the event if the queue is full, as in a daemon that does not watch.
func (q *eventQueue) add(event Event) queuedEvent {
	e := queuedEvent{event, make(chan struct{})}
	select {
	case q.pending <- e:
	default:
		close(e.handled)
	}
	return e
}

// await waits until the handler, if there is one, has handled an event, for at most handlerTimeout.
func (q *eventQueue) await(e queuedEvent) {
	if !q.watched.Load() {
		return
	}
	select {
	case <-e.handled:
	case <-time.After(handlerTimeout):
	}
}

// shutdown queues a Shutdown and waits for the handler, so that it can tell a shutdown from a stop of the service.
func (q *eventQueue) shutdown() { q.await(q.add(Shutdown)) }

// powerCallback queues an event of the callback. It delays a suspend until the handler has returned.
func (q *eventQueue) powerCallback(code uint32) {
	if e := q.addPower(code, true); code == pbtSuspend {
		q.await(e)
	}
}

// powerControl queues an event of the service manager.
func (q *eventQueue) powerControl(code uint32) { q.addPower(code, false) }

// addPower queues a power event unless it is a duplicate, and returns the latest one.
func (q *eventQueue) addPower(code uint32, fromCallback bool) queuedEvent {
	q.mu.Lock()
	defer q.mu.Unlock()
	event := q.lastPower.event
	switch {
	case code == pbtResumeAutomatic, code == pbtResumeSuspend:
		event = Resume
	case code == pbtSuspend && fromCallback:
		event, q.callbackWorks = Suspend, true
	case code == pbtSuspend && !q.callbackWorks: // Otherwise it is a duplicate, which can arrive even after the resume.
		event = Suspend
	}
	if event != q.lastPower.event {
		q.lastPower = q.add(event)
	}
	return q.lastPower
}

// deliver calls handle for each event until ctx has ended and the queue is empty.
func (q *eventQueue) deliver(ctx context.Context, handle Handler) {
	q.watched.Store(true)
	defer q.watched.Store(false)
	for ctx.Err() == nil || len(q.pending) > 0 {
		select {
		case <-ctx.Done():
		case e := <-q.pending:
			handle(e.event)
			close(e.handled)
		}
	}
}
