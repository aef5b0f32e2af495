package table

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/tempdir"
)

// Spool collects the standard output of units, which arrive in any order, in one temporary file. Put may be called from
// several goroutines; the methods that write the output are called after the last Put. They give output only for accepted
// units, because a unit may be reopened after its Put.
type Spool struct {
	file *tempdir.File
	from string // the result file that stands in for standard output; a glob

	mu      sync.Mutex // guards everything below
	buffer  *bufio.Writer
	size    int64
	spans   []extent // by unit
	present []bool   // by unit
	ascii   []bool   // by unit: its output is ASCII

	messages map[uint64]results.Messages // by unit
}

// extent is the place of a unit's output in the file.
type extent struct{ offset, size int64 }

// NewSpool returns an empty spool for a job of so many units. If from is not empty, the spool takes the result file with that
// name, or the one that matches that glob, instead of standard output.
func NewSpool(units uint64, from string) (*Spool, error) {
	file, err := tempdir.NewFile("output")
	if err != nil {
		return nil, err
	}
	return &Spool{
		file: file, from: from, buffer: bufio.NewWriter(file), messages: map[uint64]results.Messages{},
		spans: make([]extent, units), present: make([]bool, units), ascii: make([]bool, units),
	}, nil
}

// Close deletes the temporary file.
func (s *Spool) Close() error { return s.file.Close() }

// Put stores a unit's standard output, in place of any that was stored for it before.
func (s *Spool) Put(unit uint64, r *results.Result) error {
	output, err := s.Choose(unit, r.Data())
	if err != nil {
		return err
	}
	stderr, err := r.Data().Stderr.Bytes() // Agents keep only about 1 MiB of it.
	if err != nil {
		return err
	}
	messages := results.MessagesIn(r.Status, stderr)
	messages.Omission = "" // The user has not asked for the units' files.
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.messages, unit); !messages.IsEmpty() {
		s.messages[unit] = messages
	}
	w := asciiWriter{Writer: s.buffer, ascii: true}
	n, err := output.WriteTo(&w)
	if err == nil {
		s.spans[unit], s.present[unit], s.ascii[unit] = extent{offset: s.size, size: n}, true, w.ascii
	}
	s.size += n
	return err
}

// Notices returns the messages about the accepted units, except for their omissions.
func (s *Spool) Notices(rows *results.Rows) (n results.Notices) {
	for row := range rows.All() {
		if s.has(row) {
			n.AddMessages(row.Unit, row.Status, s.messages[row.Unit])
		}
	}
	return n
}

// PutFolder stores the output of a folder's accepted units.
func (s *Spool) PutFolder(f *results.Folder) error {
	for row := range f.Rows().All() {
		if row.Status != ledger.Accepted {
			continue
		}
		outcome, _, ok := f.ReadUnit(row.Unit)
		if !ok {
			return jobs.Errorf(jobs.Corrupt, "the result of unit %d in %s has changed", row.Unit, f.Dir())
		}
		if err := s.Put(row.Unit, &results.Result{Stream: outcome}); err != nil {
			return err
		}
	}
	return nil
}

// Choose returns the part of a unit's outcome that Put stores.
func (s *Spool) Choose(unit uint64, o *record.OutcomeStream) (record.Content, error) {
	if s.from == "" {
		return o.Stdout, nil
	}
	matches := slices.DeleteFunc(slices.Clone(o.Files), func(f record.StreamFile) bool {
		return f.Path != path.Clean(s.from) && !doublestar.MatchUnvalidated(path.Clean(s.from), f.Path)
	})
	var problem string
	switch {
	case len(matches) == 1:
		return matches[0].Content, nil
	case len(matches) > 1:
		problem = fmt.Sprintf("both %.80q and %.80q", matches[0].Path, matches[1].Path)
	case len(o.Files) > 0:
		problem = fmt.Sprintf("no such file, but has %.80q", o.Files[0].Path)
	default:
		problem = "no result files"
	}
	return record.Content{}, jobs.Errorf(jobs.Invalid, "--from %s: %w", s.from, JoinError(fmt.Sprintf("unit %d has %s", unit, problem)))
}

// source names the output that the spool holds.
func (s *Spool) source() string { return cmp.Or(s.from, "standard output") }

// has reports whether a unit is accepted and its output is stored.
func (s *Spool) has(row results.Row) bool {
	return row.Status == ledger.Accepted && s.present[row.Unit]
}

func (s *Spool) isASCII(row results.Row) bool { return !s.has(row) || s.ascii[row.Unit] }

// eachOutput calls visit with each row and its unit's output, which may have at most limit bytes.
func (s *Spool) eachOutput(rows *results.Rows, limit int64, visit func(results.Row, []byte) error) error {
	if err := s.buffer.Flush(); err != nil {
		return err
	}
	for row := range rows.All() {
		if err := s.checkSize(row, limit); err != nil {
			return err
		}
		text, err := s.output(row).Bytes()
		if err == nil {
			err = visit(row, text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Spool) checkSize(row results.Row, limit int64) error {
	if size := s.output(row).Size; size > limit {
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "unit %d gave %d bytes, a table takes at most %d MiB from each", row.Unit, size, limit>>20),
			"use --concat, or fetch a results folder")
	}
	return nil
}

// asciiWriter records whether all that passes through it is ASCII.
type asciiWriter struct {
	io.Writer
	ascii bool
}

func (w *asciiWriter) Write(p []byte) (int, error) {
	w.ascii = w.ascii && isASCII(p)
	return w.Writer.Write(p)
}

func isASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return c >= utf8.RuneSelf })
}

func (s *Spool) output(row results.Row) record.Content {
	var span extent
	if s.has(row) {
		span = s.spans[row.Unit]
	}
	return record.SectionContent(s.file, span.offset, span.size)
}

// Concat writes the output of the accepted units in unit order, with nothing in between.
func (s *Spool) Concat(w io.Writer, rows *results.Rows) error {
	if err := s.buffer.Flush(); err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	for row := range rows.All() {
		if _, err := s.output(row).WriteTo(out); err != nil {
			return err
		}
	}
	return out.Flush()
}
