package harvest

import (
	"testing"
	"time"

	"idlegrid/agent/internal/harvest/signals"
)

func TestKeepFrozen(t *testing.T) {
	available := func(bytes int64) func(*world) {
		return func(w *world) { w.see = func(o *signals.Observation) { o.Memory.Value.Available = bytes } }
	}
	for name, test := range map[string]struct {
		set  func(*world)
		want time.Duration
	}{
		"by default":             {func(*world) {}, 12 * time.Hour},
		"paused":                 {func(w *world) { w.in.Command = Command{Paused: true} }, 12 * time.Hour},
		"a quarter is available": {available(4 << 30), 12 * time.Hour},
		"less is available":      {available(4<<30 - 1), 0},
		"memory is unknown":      {func(w *world) { w.see = func(o *signals.Observation) { o.Memory.At = time.Time{} } }, 0},
		"stop-jobs":              {func(w *world) { w.in.Command = Command{Paused: true, Drop: true} }, 0},
		"turned off":             {func(w *world) { w.in.Policy.KeepFrozen = 0 }, 0},
		"no valid policy":        {func(w *world) { w.in.Policy = nil }, 0},
		"no owner":               {func(w *world) { w.in.NoOwner = true }, 0},
	} {
		w := newWorld()
		test.set(w)
		if d := w.look(); d.KeepFrozen != test.want || d.KeepFrozen > 0 && d.KeptMemory != 16<<30/10 {
			t.Errorf("%s: frozen units are kept for %s in %d bytes, expected %s", name, d.KeepFrozen, d.KeptMemory, test.want)
		}
	}
}
