package host

import (
	"time"

	"github.com/shirou/gopsutil/v3/cpu"
)

// CoreWaits finds out whether a process tree has been waiting for cores. The zero value is ready for use.
type CoreWaits struct{ idleSeconds float64 }

// Waited returns for how much of some unused time the tree has waited for a core, since the last call. Windows does not record that. It is
// the part for which no core was idle either, because a process of low priority cannot run then.
func (w *CoreWaits) Waited(_ int, _, unused time.Duration) time.Duration {
	times, err := cpu.Times(false)
	if err != nil || len(times) == 0 {
		return 0 // Without evidence, the machine is not blamed.
	}
	idle := time.Duration((times[0].Idle - w.idleSeconds) * float64(time.Second))
	w.idleSeconds = times[0].Idle
	return max(0, unused-idle)
}
