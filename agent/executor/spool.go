package executor

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"idlegrid/agent/executor/internal/wire"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// spoolMemory is how much output of a unit with Unit.Spool is held in memory.
const spoolMemory = 1 << 20

// minWrite is how many bytes are collected for one write to the file. A whole piece is written without a copy.
const minWrite = wire.Piece

var errSpool = jobs.Errorf(jobs.Exhausted, "cannot write a unit's output to disk")

// Data returns the unit's outcome, whether it is in Outcome or on disk. It can be read until Release or Pool.Close.
func (r *Result) Data() *record.OutcomeStream {
	if r.Spooled != nil {
		return &r.Spooled.outcome
	}
	return r.Outcome.Stream()
}

// SpooledOutcome is an outcome in a temporary file. Read it through Result.Data.
type SpooledOutcome struct {
	outcome record.OutcomeStream
	remove  func()
}

// Release deletes the file. It may be called on nil, and more than once.
func (s *SpooledOutcome) Release() {
	if s != nil {
		s.remove()
	}
}

// spool collects bytes in memory and, if it has a scratch folder, moves them to a file when there are many.
type spool struct {
	scratch *scratch
	size    int64
	buf     []byte // the bytes that are not in the file
	path    string // empty: there is no file
}

func (s *spool) append(b []byte) error {
	s.size += int64(len(b))
	if s.scratch != nil && s.size > spoolMemory && len(s.buf)+len(b) >= minWrite {
		return s.flush(b)
	}
	s.buf = append(s.buf, b...)
	return nil
}

// flush appends the buffered bytes to the file, followed by more.
func (s *spool) flush(more []byte) error {
	f, err := s.openFile()
	if err == nil {
		s.path = f.Name()
		if _, err = f.Write(s.buf); err == nil {
			_, err = f.Write(more)
		}
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errSpool, err)
	}
	s.buf = s.buf[:0]
	return nil
}

func (s *spool) openFile() (*os.File, error) {
	if s.path != "" {
		return os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND, 0)
	}
	dir, err := s.scratch.dir()
	if err != nil {
		return nil, err
	}
	return os.CreateTemp(dir, "output-")
}

// discard deletes the file and empties the spool.
func (s *spool) discard() {
	if s.path != "" {
		s.scratch.warn(os.RemoveAll(s.path))
	}
	*s = spool{scratch: s.scratch}
}

// section is a range of a spool.
type section struct{ offset, size int64 }

// bytes returns a section of a spool that has no file.
func (s *spool) bytes(at section) []byte {
	if at.size == 0 {
		return nil
	}
	return s.buf[at.offset : at.offset+at.size : at.offset+at.size]
}

// content returns a section of a flushed spool.
func (s *spool) content(at section) record.Content {
	path := s.path
	return record.Content{Size: at.size, Open: func() (io.ReadCloser, error) {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		return struct {
			io.Reader
			io.Closer
		}{io.NewSectionReader(f, at.offset, at.size), f}, nil
	}}
}

// handOver makes the file belong to an outcome, and empties the spool.
func (s *spool) handOver(outcome *record.OutcomeStream) *SpooledOutcome {
	file := &spool{scratch: s.scratch, path: s.path}
	*s = spool{scratch: s.scratch}
	return &SpooledOutcome{outcome: *outcome, remove: sync.OnceFunc(file.discard)}
}
