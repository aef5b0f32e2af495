package desktop

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"

	"idlegrid/agent/internal/harvest/signals/signalstest"
)

func TestMenuEntryHasEveryAction(t *testing.T) {
	entry, err := os.ReadFile("../../../deploy/session/gridagent.desktop")
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range Actions() {
		if want := fmt.Sprintf("\nExec=/usr/bin/gridagent desktop %s\n", a.Name); !strings.Contains(string(entry), want) {
			t.Errorf("the menu entry lacks %q", want)
		}
	}
}

func TestNotificationIsNotMarkup(t *testing.T) {
	address := signalstest.Bus(t)
	t.Setenv("DBUS_SESSION_BUS_ADDRESS", address)
	bus, err := dbus.Connect(address)
	if err != nil {
		t.Fatal(err)
	}
	defer bus.Close()
	const name = "org.freedesktop.Notifications"
	shown := make(chan string, 1)
	notify := func(_ string, _ uint32, _, _, body string, _ []string, _ map[string]dbus.Variant, _ int32) (uint32, *dbus.Error) {
		shown <- body
		return 1, nil
	}
	if err := bus.ExportMethodTable(map[string]any{"Notify": notify}, "/org/freedesktop/Notifications", name); err != nil {
		t.Fatal(err)
	}
	if _, err := bus.RequestName(name, 0); err != nil {
		t.Fatal(err)
	}
	if err := Notify(t.Context(), "<b>R&D"); err != nil {
		t.Fatal(err)
	}
	if got := <-shown; got != "&lt;b&gt;R&amp;D" {
		t.Errorf("the body is %q", got)
	}
}
