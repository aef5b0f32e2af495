package signals

import gopsutil "github.com/shirou/gopsutil/v4/disk"

func diskCounters(Options) (map[string]gopsutil.IOCountersStat, error) { return gopsutil.IOCounters() }
