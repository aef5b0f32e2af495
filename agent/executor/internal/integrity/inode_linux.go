package integrity

import (
	"io/fs"
	"syscall"
)

func inodeOf(info fs.FileInfo) (inode uint64, changeTime int64) {
	status := info.Sys().(*syscall.Stat_t)
	return status.Ino, status.Ctim.Nano()
}
