//go:build !darwin && !windows

package signals

import gopsutil "github.com/shirou/gopsutil/v3/disk"

func diskCounters(o Options) (map[string]gopsutil.IOCountersStat, error) {
	return gopsutil.IOCountersWithContext(under(o))
}
