package host

import (
	"os"

	"golang.org/x/sys/unix"
)

// GrowPipe lets a pipe hold some bytes, so that a large message needs one switch between its processes instead of several. It makes
// the given end blocking, as starting a child with it does.
func GrowPipe(end *os.File, bytes int) {
	_, _ = unix.FcntlInt(end.Fd(), unix.F_SETPIPE_SZ, bytes) // Beyond the user's limit, the pipe keeps its size and still works.
}
