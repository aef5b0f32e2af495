package main

import (
	"fmt"

	"github.com/shirou/gopsutil/v3/disk"
)

// spareBytes is what blobs leave free of a disk, and spareShare the part of one that is smaller: without it the owner's
// programs fail, and the system's updates. Half of it is for results and checkpoints of what runs already.
const (
	spareBytes = 5 << 30
	spareShare = 20
)

// spare returns what tells how many bytes more blobs may take of a state folder's disk, and how many this agent's own.
func spare(state string) func() (free, own int64, err error) {
	return func() (free, own int64, err error) {
		now, err := disk.Usage(state)
		if err != nil {
			return 0, 0, fmt.Errorf("read the free space of %s: %w", state, err)
		}
		least := int64(min(spareBytes, now.Total/spareShare))
		return int64(now.Free) - least, int64(now.Free) - least/2, nil
	}
}
