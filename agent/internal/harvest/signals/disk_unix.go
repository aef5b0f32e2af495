//go:build !windows

package signals

import (
	"cmp"
	"time"
)

// diskTime returns how long the busiest disk has worked: its busy time, or where the system does not count that the
// time of its reads and writes.
func diskTime(o Options) (time.Duration, error) {
	all, err := diskCounters(o)
	if err != nil {
		return 0, err
	}
	var most uint64
	for _, d := range all {
		busy := cmp.Or(d.IoTime, d.ReadTime+d.WriteTime)
		most = max(most, busy)
	}
	return time.Duration(most) * time.Millisecond, nil
}
