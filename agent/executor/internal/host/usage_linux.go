package host

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	// clockTick is what Linux counts CPU time in for others to read, on every processor that Go knows.
	clockTick = 10 * time.Millisecond
	// Positions in /proc/PID/stat, counted from behind the program's name: see proc(5).
	fieldState          = 0
	fieldUser           = 11
	fieldSystem         = 12
	fieldChildrenSystem = 14
)

// CPUOf returns the CPU time that a process has used, and whether the system says so.
func CPUOf(pid int) (time.Duration, bool) { return sumTicks(pid, fieldUser, fieldSystem) }

// statFields returns the fields of a process's stat file, or nil if the process has ended.
func statFields(pid int) []string {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil
	}
	return strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
}

// sumTicks adds the times in a range of stat fields.
func sumTicks(pid, first, last int) (sum time.Duration, ok bool) {
	fields := statFields(pid)
	if len(fields) <= last {
		return 0, false
	}
	for _, field := range fields[first : last+1] {
		ticks, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return 0, false
		}
		sum += time.Duration(ticks) * clockTick
	}
	return sum, true
}

// MemoryOf returns the bytes of memory that a process has for itself and that are not swapped out, and whether the
// system says so.
func MemoryOf(pid int) (uint64, bool) {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, false // it has ended
	}
	var size, resident, shared uint64 // in pages: see proc(5)
	if _, err := fmt.Sscan(string(statm), &size, &resident, &shared); err != nil || shared > resident {
		return 0, false
	}
	return (resident - shared) * uint64(os.Getpagesize()), true
}
