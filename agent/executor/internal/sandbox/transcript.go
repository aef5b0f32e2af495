//go:build linux || windows

package sandbox

import (
	"archive/tar"
	"errors"
	"io"
	"os"
)

// transcript keeps the beginning of an output stream in a file, for checkpoints.
type transcript struct {
	path        string
	size, limit int64
	file        *os.File // nil until there is output
}

func (t *transcript) append(b []byte) (err error) {
	if b = b[:min(int64(len(b)), t.limit-t.size)]; len(b) == 0 {
		return nil
	}
	if t.file == nil {
		if t.file, err = os.Create(t.path); err != nil {
			return err
		}
	}
	n, err := t.file.WriteAt(b, t.size)
	t.size += int64(n)
	return err
}

func (t *transcript) entry(name string) archiveEntry {
	return archiveEntry{
		header: &tar.Header{Name: name, Typeflag: tar.TypeReg, Size: t.size},
		open:   func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(t.file, 0, t.size)), nil },
	}
}

func (t *transcript) remove() error {
	if t.file == nil {
		return nil
	}
	return errors.Join(t.file.Close(), RemoveTree(t.path))
}
