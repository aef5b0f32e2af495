package sandbox

import (
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// memfdPrefix starts the target of the link in /proc/PID/fd for a file from memfd_create(2).
	memfdPrefix = "/memfd:"
	// maxExaminedDescriptors bounds the work for each process, so that a unit cannot delay the checks of its other limits.
	maxExaminedDescriptors = 1024
)

// memoryInFiles returns the bytes that a unit holds in /dev/shm, System V segments and the memfd files of the given processes.
// Unless this memory is mapped, it appears in the figures of no process.
func memoryInFiles(pids iter.Seq[string]) (uint64, error) {
	var shm unix.Statfs_t
	if err := unix.Statfs(sharedMemoryDir, &shm); err != nil {
		return 0, err
	}
	return (shm.Blocks-shm.Bfree)*uint64(shm.Bsize) + segmentBytes() + memfdBytes(pids), nil
}

// segmentBytes returns the resident and swapped bytes of the sandbox's System V shared memory.
func segmentBytes() (bytes uint64) {
	const rssColumn, swapColumn = 14, 15
	for line := range strings.Lines(string(readProcFile("sysvipc", "shm"))) {
		if fields := strings.Fields(line); len(fields) > swapColumn {
			for _, column := range []int{rssColumn, swapColumn} {
				if n, err := strconv.ParseUint(fields[column], 10, 64); err == nil { // else this is the header
					bytes += n
				}
			}
		}
	}
	return bytes
}

// memfdBytes counts each file once, however many descriptors refer to it.
func memfdBytes(pids iter.Seq[string]) (bytes uint64) {
	counted := map[uint64]bool{}
	for pid := range pids {
		for _, path := range descriptorsOf(pid) {
			if target, err := os.Readlink(path); err != nil || !strings.HasPrefix(target, memfdPrefix) {
				continue // A descriptor that cannot be examined has just been closed.
			}
			var file unix.Stat_t
			if unix.Stat(path, &file) == nil && !counted[file.Ino] {
				counted[file.Ino] = true
				bytes += uint64(file.Blocks) * 512
			}
		}
	}
	return bytes
}

// descriptorsOf returns the paths in /proc of a process's lowest descriptors, or none if it has ended or hides them.
func descriptorsOf(pid string) []string {
	dir, err := os.Open(filepath.Join("/proc", pid, "fd"))
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(maxExaminedDescriptors) // after an error, these are the names that were read before it
	for i, name := range names {
		names[i] = filepath.Join(dir.Name(), name)
	}
	return names
}
