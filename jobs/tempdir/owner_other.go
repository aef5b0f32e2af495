//go:build !unix

package tempdir

import "io/fs"

// isOwn is always true, because Windows gives each user a temporary folder of their own.
func isOwn(fs.FileInfo) bool { return true }
