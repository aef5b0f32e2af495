package session

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/godbus/dbus/v5"

	"idlegrid/jobs"
)

// idler tells when there was input. It is what differs between desktops.
type idler interface {
	idle(ctx context.Context) (state, error)
	input() <-chan struct{}
	close() error
}

// linuxDesktop is a desktop on Linux. Whether it is locked logind tells the agent.
type linuxDesktop struct {
	idler
	bus   *dbus.Conn // of the session
	sleep sleepTimeout
}

// openDesktop takes the first way to learn of input that this desktop has.
func openDesktop(ctx context.Context, log *slog.Logger) (desktop, error) {
	bus, err := dbus.ConnectSessionBus(dbus.WithContext(ctx))
	if err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%w: reach its bus: %w", errNoSession, err),
			"the helper is for a user's session: DBUS_SESSION_BUS_ADDRESS names its bus")
	}
	var tried error
	for _, way := range []struct {
		name string
		open func(context.Context, *dbus.Conn) (idler, error)
	}{
		{"Mutter's idle monitor", openMutter},
		{"Wayland's ext-idle-notify-v1", openWayland},
		{"X11's screen saver", openX11},
		{"the desktop's screen saver", openScreenSaver}, // of which some count in seconds, such as that of Debian's Xfce
	} {
		timely, cancel := context.WithTimeout(ctx, lookTimeout)
		i, err := way.open(timely, bus)
		cancel()
		if err == nil {
			log.Info("reports to the agent", "by", way.name)
			read := func(ctx context.Context) (time.Duration, error) { return gnomeSuspendTimeout(ctx, bus) }
			return &linuxDesktop{i, bus, sleepTimeout{read: read, log: log}}, nil
		}
		tried = errors.Join(tried, fmt.Errorf("%s: %w", way.name, err))
	}
	return nil, errors.Join(jobs.Errorf(jobs.Unavailable, "this desktop tells nobody of input: %w", tried), bus.Close())
}

func (d *linuxDesktop) look(ctx context.Context) (state, error) {
	s, err := d.idle(ctx)
	if d.bus.Context().Err() != nil || errors.Is(err, dbus.ErrClosed) {
		return state{}, errEnded
	}
	if err != nil {
		return state{}, err
	}
	s.presenting = either(s.presenting, keptAwake(ctx, d.bus))
	if s.input != nil {
		s.sleepAfter = d.sleep.get(ctx, *s.input)
	}
	return s, nil
}

func (d *linuxDesktop) close() error {
	defer d.sleep.reading.Wait()
	return errors.Join(d.idler.close(), d.bus.Close())
}

const (
	// inhibitIdle is GNOME's flag for "the session does not become idle".
	inhibitIdle = 8
	// changeScreenSettings is the policy of KDE's PowerDevil that a program inhibits to keep the screen on.
	changeScreenSettings uint32 = 4
)

// keptAwake reports whether a program keeps the screen on, as presentations, calls and films do. It returns nil if that is unknown.
// A lock that only prevents sleep must not count, because the agent takes one from logind for keep_awake.
func keptAwake(ctx context.Context, bus *dbus.Conn) *bool {
	var v dbus.Variant
	gnome := bus.Object("org.gnome.SessionManager", "/org/gnome/SessionManager").CallWithContext(ctx,
		"org.freedesktop.DBus.Properties.Get", dbus.FlagNoAutoStart, "org.gnome.SessionManager", "InhibitedActions")
	if gnome.Store(&v) == nil {
		flags, ok := v.Value().(uint32)
		kept := flags&inhibitIdle != 0
		if ok {
			return &kept
		}
	}
	var kept bool
	call := bus.Object("org.kde.Solid.PowerManagement", "/org/kde/Solid/PowerManagement/PolicyAgent").CallWithContext(ctx,
		"org.kde.Solid.PowerManagement.PolicyAgent.HasInhibition", dbus.FlagNoAutoStart, changeScreenSettings)
	// PowerDevil's HasInhibit includes logind's sleep locks, so it is not a fallback on KDE. Xfce's does not include them.
	if isNotRunning(call.Err) {
		call = bus.Object("org.freedesktop.PowerManagement", "/org/freedesktop/PowerManagement/Inhibit").CallWithContext(ctx,
			"org.freedesktop.PowerManagement.Inhibit.HasInhibit", dbus.FlagNoAutoStart)
	}
	if call.Store(&kept) == nil {
		return &kept
	}
	return nil
}

// isNotRunning reports whether a call failed because its service is not on the bus. Bus implementations use either error name.
func isNotRunning(err error) bool {
	var reply dbus.Error
	return errors.As(err, &reply) &&
		(reply.Name == "org.freedesktop.DBus.Error.NameHasNoOwner" || reply.Name == "org.freedesktop.DBus.Error.ServiceUnknown")
}

// x11Only reports whether the desktop is one of X11: in one of Wayland, X11 sees the input of its own windows only.
func x11Only() bool { return os.Getenv("DISPLAY") != "" && os.Getenv("WAYLAND_DISPLAY") == "" }
