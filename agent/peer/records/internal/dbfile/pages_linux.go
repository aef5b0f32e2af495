package dbfile

import (
	"os"
	"syscall"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// releasePages removes the pages of the mapped file from this process's resident memory. They stay in the page cache. The
// transaction keeps bbolt from moving the mapping meanwhile.
func releasePages(tx *bbolt.Tx) error {
	if _, _, errno := syscall.Syscall(syscall.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), syscall.MADV_DONTNEED); errno != 0 {
		return os.NewSyscallError("madvise", errno)
	}
	return nil
}

// cacheInSmallPages turns off read-ahead. It would cache the file in large pages, which are then mapped whole.
func cacheInSmallPages(file *os.File) {
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_RANDOM) // It is only a hint.
}
