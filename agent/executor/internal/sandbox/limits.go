//go:build linux || windows

package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/peer/durable"
)

const (
	// checkInterval is the shortest time between two checks of a limit.
	checkInterval = 100 * time.Millisecond
	// checkShare stretches the interval of an expensive check to this multiple of its CPU time, up to maxCheckInterval.
	checkShare       = 200
	maxCheckInterval = 5 * time.Second

	// filesInterval is the shortest time between two checks of the files, and the longest that spare memory delays a check of
	// the processes.
	filesInterval = 5 * checkInterval
	// fillRate is a generous estimate of the bytes of new memory that a unit can fill per second.
	fillRate = 4 << 30

	maxScratchFiles = 200_000
)

// freeReserve returns the bytes that units leave free of a disk, for the owner's programs and the system's updates. The agent
// stops storing results at the same level.
func freeReserve(diskBytes uint64) uint64 { return min(2560<<20, diskBytes/40) }

// limiter enforces a unit's limits by polling. For memory and tasks a cgroup or Job Object adds hard limits.
type limiter struct {
	*execution
	processesDue, filesDue time.Time
}

func newLimiter(e *execution) *limiter {
	now := time.Now()
	return &limiter{execution: e, processesDue: now.Add(memoryInterval(e.load.GetMemoryBytes(), 0)), filesDue: now.Add(filesInterval)}
}

// memoryInterval returns the time until the next check of a unit's memory: about as long as it needs to reach the limit.
func memoryInterval(limit, used uint64) time.Duration {
	seconds := float64(limit-min(used, limit)) / fillRate
	return min(max(checkInterval, time.Duration(seconds*float64(time.Second))), filesInterval)
}

// check runs the checks that are due, and fails the unit if it is over a limit.
func (l *limiter) check() error {
	processesInterval := func() time.Duration { return memoryInterval(l.load.GetMemoryBytes(), l.done.GetMemoryBytes()) }
	return errors.Join(l.whenDue(&l.processesDue, l.checkProcesses, processesInterval),
		l.whenDue(&l.filesDue, l.checkFiles, func() time.Duration { return filesInterval }))
}

func (l *limiter) whenDue(due *time.Time, check func() error, interval func() time.Duration) error {
	if time.Now().Before(*due) {
		return nil
	}
	before := host.CPUTime()
	err := errors.Join(check(), l.checkFreeSpace())
	*due = time.Now().Add(min(max(interval(), checkShare*(host.CPUTime()-before)), maxCheckInterval))
	return err
}

func (l *limiter) checkFiles() error {
	limit := l.load.GetSandbox().GetDiskBytes()
	if _, err := l.measureFiles(limit); err != nil {
		l.fail(exitFailure(err))
	}
	return nil
}

// measureFiles returns the disk usage of the unit's files. It stops counting, with an error, once they exceed a limit.
func (u *unit) measureFiles(limit int64) (bytes int64, err error) {
	files := 0
	err = filepath.WalkDir(u.paths.writable, func(_ string, e fs.DirEntry, err error) error {
		if errors.Is(err, syscall.ENAMETOOLONG) {
			return errors.New("nested its folders too deeply")
		} else if err != nil {
			return nil //nolint:nilerr // the unit has just deleted or replaced it
		}
		if info, err := e.Info(); err == nil {
			bytes += diskUsage(info)
		}
		if files++; files > maxScratchFiles || bytes > limit {
			return fmt.Errorf("used more than %s or %d files on disk", formatBytes(limit), maxScratchFiles)
		}
		return nil
	})
	return bytes, err
}

// availableSpace returns how many more bytes units may write to the disk. It returns errDiskFull if there are none.
func (u *unit) availableSpace() (int64, error) {
	free, total, err := u.workspace.diskSpace()
	if err != nil {
		return 0, err
	}
	if free < freeReserve(total) {
		return 0, errDiskFull
	}
	return int64(free - freeReserve(total)), nil
}

// checkFreeSpace returns errDiskFull if the disk with the units' files is nearly full.
func (u *unit) checkFreeSpace() error {
	_, err := u.availableSpace()
	if durable.IsDiskFull(err) {
		u.recordDiskFull() // now, because ending the unit's processes frees their temporary files
	}
	return err
}

// recordDiskFull reports a full disk to the agent, with the unit's share in it.
func (u *unit) recordDiskFull() {
	if u.done.GetDiskFull() {
		return
	}
	bytes, err := u.measureFiles(u.load.GetSandbox().GetDiskBytes())
	if err != nil {
		u.fail(exitFailure(err))
	}
	u.done.DiskFull, u.done.Spent = true, true
	u.done.ScratchUsedBytes, u.done.ScratchAvailableBytes = bytes+unlinkedBytes(), u.spaceAtStart
}
