//go:build !windows

package selftest

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

const programFile = "bin/" + program

// Remedies has the advice for each failed check.
var Remedies = map[string]string{
	Install:    "make sure that the state folder's disk has free space",
	Activation: "make sure that no other program changes files in the state folder",
	Scripts:    "install a POSIX shell as /bin/sh, and GNU coreutils for /usr/bin/env",
	ChildProcess: "make sure that /bin/sh exists, move the state folder to a file system that is not mounted noexec, " +
		"and allow its programs in SELinux or fapolicyd",
	NullDevice: "make /dev/null a character device that everybody can read and write",
	Pipe:       "move the state folder to a local file system, and allow the service to use IPv4 sockets",
	Paths:      "move the state folder to a local file system",
}

var scriptFiles = map[string][]byte{
	"bin/." + program + "-post-link.sh":       []byte(`: >"$PREFIX/` + linkedFile + `"`),
	"etc/conda/activate.d/" + program + ".sh": []byte("export " + activatedVariable + "=" + activatedValue),
}

func programCode() ([]byte, error) { return []byte("#!/bin/sh\nprintf " + ProgramOutput + "\n"), nil }

// checkNamedPipe leaves its pipe in the unit's temporary folder, which the sandbox empties.
func checkNamedPipe() error {
	path := filepath.Join(os.TempDir(), program)
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return err
	}
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer pipe.Close()
	return sendByte(pipe, pipe)
}

func checkPathOf(f *os.File) error {
	_, err := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd()))
	return err
}
