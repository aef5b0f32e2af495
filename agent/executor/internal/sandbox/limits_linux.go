package sandbox

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	gridv1 "idlegrid/proto/grid/v1"
)

// memoryUse is memory in bytes. Pages of ordinary files do not count, because the kernel can drop them.
type memoryUse struct{ private, shared uint64 }

// untilDue returns the time until check has something to do.
func (l *limiter) untilDue() time.Duration {
	return max(0, min(time.Until(l.processesDue), time.Until(l.filesDue)))
}

func (l *limiter) checkProcesses() error {
	var shm unix.Statfs_t
	if err := unix.Statfs(sharedMemoryDir, &shm); err != nil {
		return err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return err
	}
	tasks, processes := uint64(0), map[string]memoryUse{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != 1 {
			status := readProcFile(e.Name(), "status")
			tasks += status.number("Threads")
			processes[e.Name()] = memoryUse{status.bytes("RssAnon") + status.bytes("VmSwap"), status.bytes("RssShmem")}
		}
	}
	total := func() uint64 {
		var sum memoryUse
		for _, m := range processes {
			sum.private, sum.shared = sum.private+m.private, sum.shared+m.shared
		}
		return sum.private + max(sum.shared, (shm.Blocks-shm.Bfree)*uint64(shm.Bsize))
	}
	limit := l.load.GetMemoryBytes()
	if total() > limit { // forked processes share pages; counting each page once is expensive
		for pid := range processes {
			if maps := readProcFile(pid, "smaps_rollup"); maps != "" {
				processes[pid] = memoryUse{maps.bytes("Pss_Anon") + maps.bytes("SwapPss"), maps.bytes("Pss_Shmem")}
			} else if readProcFile(pid, "status").bytes("RssAnon") == 0 {
				delete(processes, pid) // it has just ended
			}
		}
	}
	l.done.MemoryBytes = max(l.done.GetMemoryBytes(), total())
	if total() > limit {
		l.fail(failure(gridv1.FailureKind_FAILURE_KIND_MEMORY, MemoryText(limit)))
	} else if tasks > MaxTasks { // RLIMIT_NPROC does not bind root
		l.fail(exitFailure(fmt.Errorf("started more than %d processes and threads", MaxTasks)))
	}
	return nil
}

// procFile is the text of a file in /proc with lines such as "Name: 123 kB".
type procFile string

// readProcFile returns an empty text if the process has ended or hides the file.
func readProcFile(pid, name string) procFile {
	text, _ := os.ReadFile(filepath.Join("/proc", pid, name))
	return procFile(text)
}

// number returns the value of a line, or 0 if there is none, as for the memory of a zombie.
func (f procFile) number(name string) (n uint64) {
	_, rest, _ := strings.Cut(string(f), "\n"+name+":")
	_, _ = fmt.Sscan(rest, &n)
	return n
}

func (f procFile) bytes(name string) uint64 { return f.number(name) << 10 }

func diskUsage(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }

// errDiskFull is the system's error for a full disk.
const errDiskFull = unix.ENOSPC

// diskSpace returns the free bytes and the size of the disk with the units' files.
func (*workspace) diskSpace() (free, total uint64, err error) {
	var s unix.Statfs_t
	err = unix.Statfs(writableDir, &s)
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), err
}

// unlinkedBytes returns the disk usage of the deleted files that the unit holds open, such as those of tmpfile(3).
func unlinkedBytes() (bytes int64) {
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // fails only for an invalid pattern
	counted := map[uint64]bool{}
	for _, path := range descriptors {
		var file unix.Stat_t
		if unix.Stat(path, &file) != nil || file.Nlink != 0 || counted[file.Ino] {
			continue // A descriptor that cannot be examined has just been closed.
		}
		target, err := os.Readlink(path)
		if inMemory := strings.HasPrefix(target, sharedMemoryDir+"/") || strings.HasPrefix(target, "/memfd:"); err == nil && !inMemory {
			counted[file.Ino] = true
			bytes += file.Blocks * 512
		}
	}
	return bytes
}
