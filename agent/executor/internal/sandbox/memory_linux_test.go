package sandbox_test

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// fillMemfd leaves three descriptors of the file open.
func fillMemfd(mebibytes int) error {
	fd, err := unix.MemfdCreate("test", 0)
	for piece := make([]byte, 1<<20); mebibytes > 0 && err == nil; mebibytes-- {
		_, err = unix.Write(fd, piece)
	}
	for i := 0; i < 2 && err == nil; i++ {
		_, err = unix.Dup(fd)
	}
	return err
}

// fillSegments maps only one System V segment of 1 MiB at a time.
func fillSegments(mebibytes int) error {
	for range mebibytes {
		id, err := unix.SysvShmGet(unix.IPC_PRIVATE, 1<<20, 0o600)
		if err != nil {
			return err
		}
		memory, err := unix.SysvShmAttach(id, 0, 0)
		if err != nil {
			return err
		}
		clear(memory)
		if err := unix.SysvShmDetach(memory); err != nil {
			return err
		}
	}
	return nil
}

func TestUnmappedMemoryCountsWithoutCgroup(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program()
	prog.Memory = 64 << 20
	for _, kind := range []string{"memfd", "segment"} {
		u := helper(kind, "70", "600000")
		u.Timeout = 20 * time.Second
		expectFailure(t, run(t, p, prog, u), jobs.FailureMemory, "64 MiB")
	}
	expect(t, p, prog, helper("memfd", "24", "300"), "") // three times this would be too much
}
