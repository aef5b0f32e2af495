package signals

import "github.com/shirou/gopsutil/v4/mem"

func virtualMemory(Options) (*mem.VirtualMemoryStat, error) { return mem.VirtualMemory() }
