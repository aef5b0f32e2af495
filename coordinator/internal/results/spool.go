package results

import (
	"bufio"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"unicode/utf8"

	"idlegrid/jobs/record"
)

// Spool collects the standard output of units, which arrive in any order, in one temporary file. Put may be called from
// several goroutines; the methods that write the output are called after the last Put.
type Spool struct {
	file *os.File

	mu     sync.Mutex // guards everything below
	buffer *bufio.Writer
	size   int64
	spans  []extent // by unit
	ascii  bool     // all output so far
}

// extent is the place of a unit's output in the file.
type extent struct{ offset, size int64 }

// NewSpool returns an empty spool for a job of so many units.
func NewSpool(units uint64) (*Spool, error) {
	file, err := os.CreateTemp("", "gridctl-output-")
	if err != nil {
		return nil, err
	}
	return &Spool{file: file, buffer: bufio.NewWriter(file), spans: make([]extent, units), ascii: true}, nil
}

// Close deletes the temporary file.
func (s *Spool) Close() error { return errors.Join(s.file.Close(), os.Remove(s.file.Name())) }

// Put stores a unit's standard output.
func (s *Spool) Put(unit uint64, r *Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := r.Data().Stdout.WriteTo(spoolWriter{s})
	if err == nil {
		s.spans[unit] = extent{offset: s.size, size: n}
	}
	s.size += n
	return err
}

type spoolWriter struct{ *Spool }

func (w spoolWriter) Write(p []byte) (int, error) {
	w.ascii = w.ascii && isASCII(p)
	return w.buffer.Write(p)
}

func isASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return c >= utf8.RuneSelf })
}

func (s *Spool) output(unit uint64) record.Content {
	return record.SectionContent(s.file, s.spans[unit].offset, s.spans[unit].size)
}

// Concat writes the output of all units in unit order, with nothing in between.
func (s *Spool) Concat(w io.Writer) error {
	if err := s.buffer.Flush(); err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	for unit := range uint64(len(s.spans)) {
		if _, err := s.output(unit).WriteTo(out); err != nil {
			return err
		}
	}
	return out.Flush()
}
