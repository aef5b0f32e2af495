package winpath

import (
	"io/fs"
	"syscall"
)

func hasHiddenAttribute(e fs.DirEntry) bool {
	info, err := e.Info()
	if err != nil { // Sending the file reports the error.
		return false
	}
	data, ok := info.Sys().(*syscall.Win32FileAttributeData)
	return ok && data.FileAttributes&syscall.FILE_ATTRIBUTE_HIDDEN != 0
}
