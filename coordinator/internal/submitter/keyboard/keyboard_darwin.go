package keyboard

import (
	"os"

	"golang.org/x/sys/unix"
)

// countInputRequest is FIONREAD, which package unix lacks.
const countInputRequest = 0x4004667f

func discardInput(terminal *os.File) error {
	return unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCFLUSH, unix.TCIFLUSH)
}
