package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"time"
)

// ErrDamaged is wrapped in the error for a line that is not an event, such as one that a crash has cut short.
var ErrDamaged = errors.New("damaged line")

// Entry is an event that was read.
type Entry struct {
	Event
	Line []byte // as it is stored, without its end; it may have fields that this version does not know
}

// Read yields the events in a state folder that pass the filter, oldest first. The coordinator may be running. After an error it
// continues with the next line or file.
func Read(state fs.FS, filter Filter) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var cursors []*cursor
		for _, name := range streamNames {
			next, stop := iter.Pull2(readStream(state, name, filter.Since))
			defer stop()
			c := &cursor{next: next}
			c.advance()
			cursors = append(cursors, c)
		}
		matches := filter.matcher()
		for c := earliest(cursors); c != nil; c = earliest(cursors) {
			if (c.err != nil || matches(&c.entry.Event)) && !yield(c.entry, c.err) {
				return
			}
			c.advance()
		}
	}
}

// cursor is the next result of a stream.
type cursor struct {
	next  func() (Entry, error, bool)
	entry Entry
	err   error
	valid bool
}

func (c *cursor) advance() { c.entry, c.err, c.valid = c.next() }

// earliest returns nil at the end of all streams. An error has no time, so it comes first.
func earliest(cursors []*cursor) (first *cursor) {
	for _, c := range cursors {
		if c.valid && (first == nil || c.entry.Time.Before(first.entry.Time)) {
			first = c
		}
	}
	return first
}

// readStream yields a stream's events in the order of writing. It skips the files that were last written well before since.
func readStream(state fs.FS, name streamName, since time.Time) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		segments, err := listSegments(state, name)
		if err != nil {
			yield(Entry{}, err)
		}
		for _, s := range segments {
			if s.modified.Add(day).After(since) && !readSegment(state, s.path(), yield) {
				return
			}
		}
	}
}

// readSegment returns false as soon as yield does.
func readSegment(state fs.FS, path string, yield func(Entry, error) bool) bool {
	f, err := state.Open(path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || yield(Entry{}, err) // It may just have been deleted to make room.
	}
	defer f.Close()
	lines := bufio.NewReader(f)
	for number := 1; ; number++ {
		line, err := lines.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return yield(Entry{}, err)
		}
		if len(line) == 0 {
			return true
		}
		entry, err := decodeLine(line)
		if err != nil {
			err = fmt.Errorf("%s:%d: %w", path, number, err)
		}
		if !yield(entry, err) {
			return false
		}
	}
}

func decodeLine(line []byte) (Entry, error) {
	entry := Entry{Line: bytes.TrimSpace(line)}
	if json.Unmarshal(entry.Line, &entry.Event) != nil || entry.Kind == "" {
		return Entry{}, ErrDamaged
	}
	return entry, nil
}
