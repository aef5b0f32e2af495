//go:build !windows

package dbfile

import "syscall"

// badSectorErrors mean that the disk has lost a part of a file. Other errors, such as a lack of memory, pass with time.
var badSectorErrors = []error{syscall.EIO, syscall.EBADMSG}
