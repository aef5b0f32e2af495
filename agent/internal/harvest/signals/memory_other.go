//go:build !darwin

package signals

import "github.com/shirou/gopsutil/v3/mem"

func virtualMemory(o Options) (*mem.VirtualMemoryStat, error) {
	return mem.VirtualMemoryWithContext(under(o))
}
