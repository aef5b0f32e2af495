package signals

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"
	"unsafe"

	"idlegrid/jobs/await"

	"golang.org/x/sys/windows"
)

// getConnectivityHint exists since Windows 10, version 2004.
var getConnectivityHint = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetNetworkConnectivityHint")

// metered polls the network's cost in its own goroutine, so that a slow answer cannot delay the reaction to the owner.
type metered struct {
	log     *slog.Logger
	changed func()

	value, known atomic.Bool
}

func newMetered(o Options, changed func()) *metered { return &metered{log: o.Log, changed: changed} }

func (m *metered) run(ctx context.Context) {
	if err := getConnectivityHint.Find(); err != nil {
		m.log.Info("this version of Windows does not report metered networks", "err", err)
		return
	}
	for {
		var hint connectivityHint
		code, _, _ := getConnectivityHint.Call(uintptr(unsafe.Pointer(&hint))) //nolint:gosec // a system call
		ok := uint32(code) == 0
		if m.known.Swap(ok) && !ok {
			m.log.Warn("cannot read the network's cost", "err", windows.Errno(uint32(code)))
		}
		if value := ok && hint.isMetered(); m.value.Swap(value) != value {
			m.changed()
		}
		if !await.Sleep(ctx, slow) {
			return
		}
	}
}

func (m *metered) at(now time.Time) Reading[bool] {
	return Reading[bool]{Value: m.value.Load(), At: now, None: !m.known.Load()}
}
