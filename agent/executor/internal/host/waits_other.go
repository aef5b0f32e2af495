//go:build !linux && !windows

package host

import "time"

// CoreWaits would find out whether a process tree has been waiting for cores.
type CoreWaits struct{}

// Waited returns 0, because this system does not record it.
func (*CoreWaits) Waited(int, time.Duration, time.Duration) time.Duration { return 0 }
