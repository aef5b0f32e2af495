package sandbox

import (
	"fmt"
	"io/fs"
	"maps"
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

// unitProcesses returns the status file of each process of the unit, by its ID.
func unitProcesses() (map[int]procFile, error) {
	entries, err := os.ReadDir("/proc")
	statuses := map[int]procFile{}
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && pid != 1 {
			statuses[pid] = readProcFile(entry.Name(), "status")
		}
	}
	return statuses, err
}

func (e *execution) checkProcesses() error {
	e.checkKills()
	statuses, err := unitProcesses()
	if err != nil {
		return err
	}
	tasks, processes := uint64(0), map[string]memoryUse{}
	for pid, status := range statuses {
		tasks += status.number("Threads")
		processes[strconv.Itoa(pid)] = memoryUse{status.bytes("RssAnon") + status.bytes("VmSwap"), status.bytes("RssShmem")}
	}
	e.kills.watch(statuses, e.pid)
	inFiles, err := memoryInFiles(maps.Keys(processes))
	if err != nil {
		return err
	}
	total := func() uint64 {
		var sum memoryUse
		for _, m := range processes {
			sum.private, sum.shared = sum.private+m.private, sum.shared+m.shared
		}
		return sum.private + max(sum.shared, inFiles) // the two overlap where files are mapped
	}
	limit := e.load.GetMemoryBytes()
	if total() > limit { // forked processes share pages; counting each page once is expensive
		for pid := range processes {
			if rollup := readProcFile(pid, "smaps_rollup"); rollup != "" {
				processes[pid] = memoryUse{rollup.bytes("Pss_Anon") + rollup.bytes("SwapPss"), rollup.bytes("Pss_Shmem")}
			} else if readProcFile(pid, "status").bytes("RssAnon") == 0 {
				delete(processes, pid) // it has just ended
			}
		}
	}
	e.done.MemoryBytes = max(e.done.GetMemoryBytes(), total())
	if total() > limit {
		e.fail(failure(gridv1.FailureKind_FAILURE_KIND_MEMORY, MemoryText(limit)))
	} else if tasks > MaxTasks { // RLIMIT_NPROC does not bind root
		e.fail(exitFailure(fmt.Errorf("started more than %d processes and threads", MaxTasks)))
	}
	return nil
}

// checkKills fails the unit if one of its processes was killed from outside.
func (e *execution) checkKills() {
	if name, found := e.kills.victim(); found && e.done.GetFailure() == nil {
		e.done.Killed = true
		e.fail(failure(gridv1.FailureKind_FAILURE_KIND_CRASH, fmt.Sprintf("its process %q was killed by the system or a user (SIGKILL)", name)))
	}
}

// procFile is the text of a file in /proc with lines such as "Name: 123 kB".
type procFile string

// readProcFile returns an empty text if the process has ended or hides the file.
func readProcFile(pid, name string) procFile {
	text, _ := os.ReadFile(filepath.Join("/proc", pid, name))
	return procFile(text)
}

// number returns the value of a line, or 0 if there is none, as for the memory of a zombie.
func (f procFile) number(name string) uint64 { return f.numberAfter(name + ":") }

func (f procFile) numberAfter(prefix string) (n uint64) {
	_, _ = fmt.Sscan(f.line(prefix), &n)
	return n
}

// line returns the rest of the line that starts with prefix.
func (f procFile) line(prefix string) string {
	rest, found := strings.CutPrefix(string(f), prefix)
	if !found {
		_, rest, _ = strings.Cut(string(f), "\n"+prefix)
	}
	rest, _, _ = strings.Cut(rest, "\n")
	return strings.TrimSpace(rest)
}

func (f procFile) name() string { return f.line("Name:") }

func (f procFile) ignores(signal unix.Signal) bool {
	mask, err := strconv.ParseUint(f.line("SigIgn:"), 16, 64)
	return err == nil && mask&(1<<(signal-1)) != 0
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
		if inMemory := strings.HasPrefix(target, sharedMemoryDir+"/") || strings.HasPrefix(target, memfdPrefix); err == nil && !inMemory {
			counted[file.Ino] = true
			bytes += file.Blocks * 512
		}
	}
	return bytes
}
