package dbfile

import (
	"os"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/windows"
)

// releasePages removes the pages of the mapped file from this process's working set. VirtualUnlock does that for pages that are not
// locked, and then always reports an error. The transaction keeps bbolt from moving the mapping meanwhile.
func releasePages(tx *bbolt.Tx) error {
	_ = windows.VirtualUnlock(tx.DB().Info().Data, uintptr(tx.Size()))
	return nil
}

// cacheInSmallPages is needed only on Linux.
func cacheInSmallPages(*os.File) {}
