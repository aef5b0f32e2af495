package power

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"idlegrid/agent/internal/harvest/signals/signalstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fakeLogind(t *testing.T, iface, method string, handler any) System {
	t.Helper()
	address := signalstest.Bus(t)
	bus, err := dbus.Connect(address)
	must(t, err)
	t.Cleanup(func() { bus.Close() })
	must(t, bus.ExportMethodTable(map[string]any{method: handler}, logindPath, iface))
	_, err = bus.RequestName(logind, 0)
	must(t, err)
	return System{Bus: address}
}

func TestSleepLockIsHeldAndNotInherited(t *testing.T) {
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	fd := dbus.UnixFD(w.Fd())
	system := fakeLogind(t, logindManager, "Inhibit", func(what, _, _, mode string) (dbus.UnixFD, *dbus.Error) {
		if what != "sleep" || mode != "block" {
			t.Errorf("asked for a %s lock on %s", mode, what)
		}
		return fd, nil
	})
	release, err := system.Inhibit(t.Context())
	must(t, errors.Join(err, w.Close()))
	expect := func(want error, within time.Duration) {
		must(t, r.SetReadDeadline(time.Now().Add(within)))
		if _, err := r.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("logind's end of the lock: %v, want %v", err, want)
		}
	}
	expect(os.ErrDeadlineExceeded, 50*time.Millisecond)
	child := exec.Command("cat")
	input, err := child.StdinPipe()
	must(t, errors.Join(err, child.Start(), release()))
	expect(io.EOF, 10*time.Second)
	must(t, errors.Join(input.Close(), child.Wait()))
}

func TestSleepTimeout(t *testing.T) {
	const gnome = "echo schema sleep-inactive-ac-timeout 900; echo schema sleep-inactive-ac-type "
	for _, c := range []struct {
		action, gsettings string
		want              time.Duration
	}{
		{"ignore", "echo No such schema; exit 1", 0},
		{"lock", gnome + `"'suspend'"`, 15 * time.Minute},
		{"suspend", gnome + `"'nothing'"`, time.Hour},
		{"suspend", gnome + `"'suspend'"`, 15 * time.Minute},
	} {
		system := fakeLogind(t, "org.freedesktop.DBus.Properties", "Get", func(_, name string) (dbus.Variant, *dbus.Error) {
			return dbus.MakeVariant(map[string]any{"IdleAction": c.action, "IdleActionUSec": uint64(3600e6)}[name]), nil
		})
		bin := t.TempDir()
		must(t, os.WriteFile(filepath.Join(bin, "gsettings"), []byte("#!/bin/sh\n"+c.gsettings), 0o700))
		t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
		if got, err := system.SleepTimeout(t.Context()); err != nil || got != c.want {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
