package jobs

import (
	"fmt"
	"strconv"

	"idlegrid/jobs/lazy"
)

// MemoryExceededText starts the failure text of a native unit that exceeded a limit, given in bytes. Reports have no field for the
// limit, so these words are part of the protocol.
func MemoryExceededText(limit uint64) string {
	if limit%(1<<20) != 0 {
		return fmt.Sprintf("used more than its %d bytes of memory", limit)
	}
	return fmt.Sprintf("used more than its %d MiB of memory", limit>>20)
}

var memoryExceeded = lazy.Regexp(`used more than its (\d+) MiB of memory`)

// ExceededMemory returns the limit in a failure with a MemoryExceededText, if that is a whole number of MiB.
func (f Failure) ExceededMemory() (limit uint64, ok bool) {
	match := memoryExceeded().FindStringSubmatch(f.Text)
	if f.Kind != FailureMemory || match == nil {
		return 0, false
	}
	mebibytes, err := strconv.ParseUint(match[1], 10, 32)
	return mebibytes << 20, err == nil
}
