//go:build unix

package keyboard

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// ProcessGroup identifies the shell's job to which this process belongs, such as one run of make. It is 0 if that is unknown.
func ProcessGroup() int { return unix.Getpgrp() }

// isForeground is also false for a terminal that is not the process's own.
func isForeground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == ProcessGroup()
}

// typedAhead counts the bytes of the complete lines that wait in a terminal.
func typedAhead(terminal *os.File) (int, error) {
	return unix.IoctlGetInt(int(terminal.Fd()), countInputRequest)
}

// readLine never starts a read that would block, because that would later take a line of the next reader.
func readLine(ctx context.Context, terminal *os.File, _ io.Writer) (string, error) {
	var line []byte
	for fd := int(terminal.Fd()); ctx.Err() == nil; {
		var readable unix.FdSet // On macOS, poll does not work for terminals.
		readable.Set(fd)
		wait := unix.NsecToTimeval(pollInterval.Nanoseconds())
		ready, err := unix.Select(fd+1, &readable, nil, nil, &wait)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return "", err
		case !isForeground(terminal): // Reading would stop the process.
			return "", ErrNoAnswer
		case ready == 0:
			continue
		}
		var key [1]byte
		if _, err := terminal.Read(key[:]); err != nil {
			return "", err
		} else if key[0] == '\n' || key[0] == '\r' {
			return string(line), nil
		}
		line = append(line, key[0])
	}
	return "", context.Cause(ctx)
}
