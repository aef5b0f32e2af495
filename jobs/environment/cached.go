package environment

import (
	"os"
	"time"
)

// verifiedTime is the modification time of the cached packages that matched their digests: the start of 2022. Any write changes it.
const verifiedTime = 1640995200

// isCached reports whether the cache has a package. It hashes the file only if that is new or was written to. Silent damage is
// found by whoever reads the file: the coordinator after an upload, or the installer.
func isCached(p Package) bool {
	info, err := os.Stat(p.Path)
	if err != nil || info.Size() != p.Blob.Size {
		return false
	}
	if info.ModTime().Unix() == verifiedTime {
		return true
	}
	if found, err := hashFile(p.Path); err != nil || found != p.Blob {
		return false
	}
	markVerified(p.Path)
	return true
}

func markVerified(path string) {
	_ = os.Chtimes(path, time.Time{}, time.Unix(verifiedTime, 0)) // In a read-only cache, the file is hashed every time instead.
}
