package sandbox

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// sourceFile is the file from which a Stage copies. It stays open between copies, because one pack supplies many small inputs.
type sourceFile struct {
	name string // as given
	path string // without symbolic links
	info fs.FileInfo
	file *os.File // nil until the first copy
}

// use makes a file the current one.
func (s *sourceFile) use(name string) error {
	if s.info != nil && name == s.name {
		return nil
	}
	s.close()
	path, err := filepath.EvalSymlinks(name)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err == nil {
		s.name, s.path, s.info = name, path, info
	}
	return err
}

// copyTo creates a file with the bytes of an extent. Where the system can, it copies them without this process reading them.
func (s *sourceFile) copyTo(target string, extent Extent, mode fs.FileMode) (err error) {
	if s.file == nil {
		if s.file, err = os.Open(s.path); err != nil {
			return err
		}
	}
	if _, err := s.file.Seek(extent.Offset, io.SeekStart); err != nil {
		return err
	}
	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	if _, err = io.CopyN(out, s.file, extent.Size); errors.Is(err, io.EOF) {
		err = fmt.Errorf("its source has no %d bytes at offset %d", extent.Size, extent.Offset)
	}
	return errors.Join(err, out.Close())
}

func (s *sourceFile) close() {
	if s.file != nil {
		_ = s.file.Close() // It was only read.
	}
	*s = sourceFile{}
}
