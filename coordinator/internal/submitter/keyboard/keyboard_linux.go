package keyboard

import (
	"os"

	"golang.org/x/sys/unix"
)

const countInputRequest = unix.TIOCINQ

func discardInput(terminal *os.File) error {
	return unix.IoctlSetInt(int(terminal.Fd()), unix.TCFLSH, unix.TCIFLUSH)
}
