package flush

import (
	"os"

	"golang.org/x/sys/unix"
)

func native() Method {
	return Method{
		File:       (*os.File).Sync,
		FileSystem: systemCall("syncfs", unix.Syncfs),
		Check:      systemCall("check the writes to", func(fd int) error { return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WAIT_AFTER) }),
		// Linux marks pages as clean even if it has failed to write them.
		Evict: systemCall("fadvise", func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }),
	}
}
