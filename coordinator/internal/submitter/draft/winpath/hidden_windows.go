package winpath

import (
	"io/fs"
	"path"
	"syscall"
)

// IsHidden reports whether Windows hides a file or one of its folders.
func IsHidden(folder fs.FS, name string) bool {
	for ; name != "." && fs.ValidPath(name); name = path.Dir(name) {
		if info, err := fs.Stat(folder, name); err == nil && hasHiddenAttribute(fs.FileInfoToDirEntry(info)) {
			return true
		}
	}
	return false
}

func hasHiddenAttribute(e fs.DirEntry) bool {
	info, err := e.Info()
	if err != nil { // Sending the file reports the error.
		return false
	}
	data, ok := info.Sys().(*syscall.Win32FileAttributeData)
	return ok && data.FileAttributes&syscall.FILE_ATTRIBUTE_HIDDEN != 0
}
