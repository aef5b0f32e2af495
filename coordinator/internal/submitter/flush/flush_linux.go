package flush

import (
	"os"

	"golang.org/x/sys/unix"
)

func native() Method {
	return Method{
		File:       (*os.File).Sync,
		FileSystem: systemCall("syncfs", unix.Syncfs),
		// Linux marks pages as clean even if it has failed to write them.
		Evict: systemCall("fadvise", func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }),
	}
}
