package service

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// cutLog empties a log that has more than so many bytes, and keeps its end beside it, as .old. Whoever writes to the log
// goes on, and must only append. What is written in that very moment may be lost.
func cutLog(path string, most int64) error {
	info, err := os.Stat(path)
	if err != nil || info.Size() <= most {
		return err
	}
	err = keepEnd(path, path+".old", most)
	return errors.Join(err, os.Truncate(path, 0)) // also where a full disk has no room for the end
}

// keepEnd writes the last bytes of a file to another, which it replaces.
func keepEnd(from, to string, size int64) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	if _, err := in.Seek(-size, io.SeekEnd); err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(out, in, size)
	return errors.Join(err, out.Close())
}

// lossyLog drops what its file does not accept, and notes the loss once writes succeed again. A full disk, or a reader that
// prevents rotation, must not block the daemon.
type lossyLog struct {
	file  io.Writer
	lost  int
	cause error
}

func (l *lossyLog) Write(p []byte) (int, error) {
	text := p
	if l.lost > 0 {
		text = fmt.Appendf(nil, "\n[%d bytes of this log were lost: %v]\n%s", l.lost, l.cause, p)
	}
	if _, l.cause = l.file.Write(text); l.cause != nil {
		l.lost += len(p)
	} else {
		l.lost = 0
	}
	return len(p), nil
}
