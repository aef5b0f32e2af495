package inhibitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/godbus/dbus/v5"
)

const defaultBus = "unix:path=/var/run/dbus/system_bus_socket;unix:path=/run/dbus/system_bus_socket"

// Request has the arguments of logind's Inhibit method.
type Request struct{ What, Who, Why, Mode string }

// Take returns a lock, which is held until the file is closed. After an error no lock is held, even if logind replies later.
// address is that of the system D-Bus, or empty for the default.
func Take(ctx context.Context, address string, r Request) (*os.File, error) {
	socket, err := dial(cmp.Or(address, os.Getenv("DBUS_SYSTEM_BUS_ADDRESS"), defaultBus))
	if err != nil {
		return nil, fmt.Errorf("connect to logind: %w", err)
	}
	defer socket.Close()
	stop := context.AfterFunc(ctx, func() { _ = socket.CloseRead() }) // It fails only if the socket is already closed.
	defer stop()
	bus, err := dbus.ConnectUnix(socket)
	if err != nil {
		return nil, fmt.Errorf("connect to logind: %w", cmp.Or(context.Cause(ctx), err))
	}
	defer bus.Close()
	var fd dbus.UnixFD
	logind := bus.Object("org.freedesktop.login1", "/org/freedesktop/login1")
	if err := logind.Call("org.freedesktop.login1.Manager.Inhibit", 0, r.What, r.Who, r.Why, r.Mode).Store(&fd); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return os.NewFile(uintptr(fd), r.What+" lock"), nil
}

// dial connects to the first usable socket in a list of D-Bus addresses. godbus does not expose the sockets that it opens.
func dial(addresses string) (*net.UnixConn, error) {
	var failures []error
	for address := range strings.SplitSeq(addresses, ";") {
		socket, err := dialOne(address)
		if err == nil {
			return socket, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

func dialOne(address string) (*net.UnixConn, error) {
	prefixes := map[string]string{"path": "", "abstract": "@"}
	options, isUnix := strings.CutPrefix(address, "unix:")
	for option := range strings.SplitSeq(options, ",") {
		key, value, _ := strings.Cut(option, "=")
		if prefix, ok := prefixes[key]; ok && isUnix {
			name, err := dbus.UnescapeBusAddressValue(value)
			if err != nil {
				return nil, err
			}
			return net.DialUnix("unix", nil, &net.UnixAddr{Name: prefix + name})
		}
	}
	return nil, fmt.Errorf("the D-Bus address %q does not name a Unix socket", address)
}
