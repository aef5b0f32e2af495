package desktop

import (
	"context"
	"strings"

	"github.com/godbus/dbus/v5"
)

// Notify shows a desktop notification.
func Notify(ctx context.Context, message string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	bus, err := dbus.ConnectSessionBus(dbus.WithContext(ctx))
	if err != nil {
		return err
	}
	defer bus.Close()
	const service, defaultExpiry = "org.freedesktop.Notifications", int32(-1)
	body := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(message) // The body is markup, and may quote a job's name.
	return bus.Object(service, "/org/freedesktop/Notifications").CallWithContext(ctx, service+".Notify", 0,
		title, uint32(0), "utilities-system-monitor", title, body, []string{}, map[string]dbus.Variant{}, defaultExpiry).Err
}
