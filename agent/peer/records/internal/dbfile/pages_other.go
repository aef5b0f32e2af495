//go:build !linux && !windows

package dbfile

import (
	"os"

	"go.etcd.io/bbolt"
)

// releasePages leaves the mapped file to the system, which drops its pages when it needs the memory.
func releasePages(*bbolt.Tx) error { return nil }

// cacheInSmallPages is needed only on Linux.
func cacheInSmallPages(*os.File) {}
