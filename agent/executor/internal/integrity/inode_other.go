//go:build !linux

package integrity

import "io/fs"

func inodeOf(fs.FileInfo) (inode uint64, changeTime int64) { return 0, 0 }
