package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/godbus/dbus/v5"

	"idlegrid/agent/internal/inhibitor"
	"idlegrid/jobs/await"
)

const (
	login   = "org.freedesktop.login1"
	manager = login + ".Manager"
	// watchAgain is how long after the bus or logind went away they are tried again.
	watchAgain = 5 * time.Second
	// loginTimeout bounds one call of logind, which answers from memory.
	loginTimeout = 10 * time.Second
	// maxEvents bounds the signals that wait while the handler works: they are few a day.
	maxEvents = 64
)

// Watch calls handle for each sleep, resume and shutdown until ctx ends. It holds delay locks, so that logind waits for
// handle. bus is the address of the system D-Bus, or empty for the default. It keeps retrying while logind is unavailable.
func Watch(ctx context.Context, bus string, log *slog.Logger, handle Handler) error {
	w := &watch{log: log, handle: handle, again: watchAgain, address: bus}
	w.keep(ctx)
	return nil
}

// watch is what Watch knows of logind.
type watch struct {
	log     *slog.Logger
	handle  Handler
	address string // of the system bus; empty for the default
	again   time.Duration

	locks  []*os.File      // logind waits while they are open
	denied map[string]bool // for what it gives none
	away   bool            // the machine was about to sleep or to be switched off, and is not known to be back
}

// keep watches until ctx ends, again and again.
func (w *watch) keep(ctx context.Context) {
	for last := ""; ctx.Err() == nil; {
		err := w.run(ctx)
		if text := err.Error(); text != last && ctx.Err() == nil { // once each, not every five seconds
			w.log.Warn("cannot see sleep and shutdown of this machine, trying again", "err", err)
			last = text
		}
		await.Sleep(ctx, w.again)
	}
}

func (w *watch) connect(ctx context.Context) (*dbus.Conn, error) {
	if w.address != "" {
		return dbus.Connect(w.address, dbus.WithContext(ctx))
	}
	return dbus.ConnectSystemBus(dbus.WithContext(ctx))
}

// run watches until ctx ends or logind goes away, which is an error.
func (w *watch) run(ctx context.Context) error {
	bus, err := w.connect(ctx)
	if err != nil {
		return fmt.Errorf("system bus: %w", err)
	}
	defer bus.Close()
	w.denied = map[string]bool{}
	signals := make(chan *dbus.Signal, maxEvents)
	bus.Signal(signals)
	for _, member := range []string{"PrepareForSleep", "PrepareForShutdown"} {
		err := bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(login), dbus.WithMatchInterface(manager), dbus.WithMatchMember(member))
		if err != nil {
			return fmt.Errorf("watch logind: %w", err)
		}
	}
	err = bus.AddMatchSignalContext(ctx, dbus.WithMatchSender("org.freedesktop.DBus"),
		dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, login))
	if err != nil {
		return fmt.Errorf("watch logind: %w", err)
	}
	defer w.release()
	if err := w.delay(ctx); err != nil {
		return err
	}
	if w.away { // logind gives no lock while it sends the machine to sleep
		w.back()
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case s, ok := <-signals:
			if !ok {
				return errors.New("the system bus went away")
			}
			if err := w.take(ctx, s); err != nil {
				return err
			}
		}
	}
}

// take handles one signal.
func (w *watch) take(ctx context.Context, s *dbus.Signal) error {
	sleep := s.Name == manager+".PrepareForSleep"
	switch {
	case s.Name == "org.freedesktop.DBus.NameOwnerChanged":
		return errors.New("logind went away or came back")
	case !sleep && s.Name != manager+".PrepareForShutdown":
		return nil // the bus tells a newcomer its name
	}
	about := false
	if err := dbus.Store(s.Body, &about); err != nil {
		return fmt.Errorf("signal %s: %w", s.Name, err)
	}
	switch {
	case about && sleep:
		w.away = true
		w.handle(Suspend)
	case about:
		w.away = true
		w.handle(Shutdown)
	default: // it is awake, or the shutdown was called off
		defer w.back() // after the lock: the next sleep waits as well
	}
	if about {
		w.release()
		return nil
	}
	return w.delay(ctx)
}

// back tells that the machine goes on.
func (w *watch) back() {
	w.away = false
	w.handle(Resume)
}

// delay has logind wait before sleep and shutdown, unless it does. Where that is refused, which the system's policy may
// do, the events come all the same, and are late.
func (w *watch) delay(ctx context.Context) error {
	if len(w.locks) > 0 {
		return nil
	}
	// One lock each: of one for both logind thinks as of one for the lid, which only people at the machine may have.
	for _, what := range []string{"sleep", "shutdown"} {
		if w.denied[what] {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		lock, err := w.inhibit(ctx, what)
		if refused, ok := errors.AsType[dbus.Error](err); ok && refused.Name == "org.freedesktop.DBus.Error.AccessDenied" {
			w.denied[what] = true
			w.log.Warn("the system does not wait: work since the last checkpoint may be lost", "before", what, "err", err)
			continue
		}
		if err != nil {
			return fmt.Errorf("ask logind to wait before %s: %w", what, err)
		}
		w.locks = append(w.locks, lock)
	}
	return nil
}

// inhibit asks for one lock.
func (w *watch) inhibit(ctx context.Context, what string) (*os.File, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, errors.New("logind does not answer"))
	defer cancel()
	return inhibitor.Take(ctx, w.address, inhibitor.Request{What: what, Who: "idlegrid", Why: "Saves the work of the grid", Mode: "delay"})
}

// release lets the system go on.
func (w *watch) release() {
	for _, lock := range w.locks {
		if err := lock.Close(); err != nil {
			w.log.Warn("the system may wait a little for nothing", "err", err)
		}
	}
	w.locks = nil
}
