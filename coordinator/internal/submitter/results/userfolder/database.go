package userfolder

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"

	"idlegrid/agent/peer/durable"
)

// Opening a database changes its files even if the program only reads: SQLite writes an index, NAME-shm, and when it closes the
// database it merges the write-ahead log, NAME-wal, into it. These are no results.

var databaseLogs = []string{"-wal", "-journal", ".wal"} // SQLite and DuckDB

// databaseOf returns the database whose log a file is, or "".
func databaseOf(name string) string {
	for _, ending := range databaseLogs {
		if database, isLog := strings.CutSuffix(name, ending); isLog {
			return database
		}
	}
	return ""
}

// checkDatabase keeps a database and its log together, because a log damages any other file than its own. It sets isTrace, or may
// return a reason to withhold a file that differs from the target's.
func (c *collection) checkDatabase(file *unitFile) (reason string, replaceable bool, err error) {
	if database, isIndex := strings.CutSuffix(file.Path, "-shm"); isIndex {
		file.isTrace = c.target.sizeOf(database) > 0
		return "", false, nil
	}
	if database := databaseOf(file.Path); database != "" && file.Size > 0 && c.target.sizeOf(database) > 0 {
		switch own := c.files.at(c.from.PathKey(database)); { // A database sorts before its log.
		case own != nil && own.withheld:
			return "its database is not collected", false, nil
		case !c.options.Replace && (own == nil || own.written.IsZero()):
			return fmt.Sprintf("it would change the database %.200q", database), true, nil
		}
	}
	for _, ending := range databaseLogs {
		log := file.Path + ending
		isReplaced := c.files.at(c.from.PathKey(log)) != nil
		switch {
		case c.target.sizeOf(log) == 0 || isReplaced && c.options.Replace:
		case isReplaced:
			return fmt.Sprintf("another log, %.200q, is already there", log), true, nil
		case ending == "-journal":
			if isHot, err := c.target.isHotJournal(log); isHot || err != nil {
				return fmt.Sprintf("the journal %.200q of an unfinished transaction is here and would damage it; open the database once, or close its program", log), false, err
			}
		default:
			if file.isTrace, err = c.isMergeOf(file, log); file.isTrace || err != nil {
				return "", false, err
			}
			return fmt.Sprintf("the database's log %.200q is here and would damage it; close the program that has it open", log), false, nil
		}
	}
	return "", false, nil
}

// hotJournalMagic starts a journal that SQLite would roll back. SQLite may also keep one that is no longer in use.
const hotJournalMagic = "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"

func (t *target) isHotJournal(name string) (bool, error) {
	journal, err := t.root.Open(name)
	if err != nil {
		return false, durable.IgnoreMissing(err)
	}
	defer journal.Close() // It is only read.
	start, err := io.ReadAll(io.LimitReader(journal, int64(len(hotJournalMagic))))
	return string(start) == hotJournalMagic, err
}

// sizeOf returns the size of a regular file, or 0.
func (t *target) sizeOf(name string) int64 {
	if info, err := t.root.Lstat(name); err == nil && info.Mode().IsRegular() {
		return info.Size()
	}
	return 0
}

// isMergeOf reports whether a result equals the target's file at its path with an SQLite log applied.
func (c *collection) isMergeOf(file *unitFile, log string) (_ bool, err error) {
	var opened [3]*os.File
	for i, open := range []func() (*os.File, error){
		func() (*os.File, error) { return c.from.OpenFile(file.Unit, file.Path) },
		func() (*os.File, error) { return c.target.root.Open(file.Path) },
		func() (*os.File, error) { return c.target.root.Open(log) },
	} {
		if opened[i], err = open(); err != nil {
			return false, durable.IgnoreMissing(err)
		}
		defer opened[i].Close() // It is only read.
	}
	return equalsMerged(io.NewSectionReader(opened[0], 0, file.Size), opened[1], opened[2])
}

// The layout of SQLite's log: https://www.sqlite.org/fileformat2.html#the_write_ahead_log
const (
	logHeaderSize, frameHeaderSize = 32, 24
	maxPageSize                    = 1 << 16
)

// equalsMerged compares a file with the pages of a database, where the committed frames of its log replace them. It ignores
// checksums, because a damaged frame can only make the files differ.
func equalsMerged(result *io.SectionReader, database, log io.ReaderAt) (bool, error) {
	pageSize, pages, frames, err := readCommittedFrames(log)
	if err != nil || pageSize == 0 || result.Size() != pages*pageSize {
		return false, err
	}
	got, want := make([]byte, pageSize), make([]byte, pageSize)
	for page := range pages {
		source, offset := database, page*pageSize
		if at, isLogged := frames[page+1]; isLogged {
			source, offset = log, at
		}
		clear(want) // A page that was never written is not in either file.
		if _, err := source.ReadAt(want, offset); err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		if _, err := io.ReadFull(result, got); err != nil || !bytes.Equal(got, want) {
			return false, err
		}
	}
	return true, nil
}

// readCommittedFrames returns the size of the database after a log's last commit, and the offset of each page's latest content by
// its number. The page size is 0 if the file is not such a log.
func readCommittedFrames(log io.ReaderAt) (pageSize, pages int64, frames map[int64]int64, err error) {
	number := func(b []byte) int64 { return int64(binary.BigEndian.Uint32(b)) }
	header, frame := make([]byte, logHeaderSize), make([]byte, frameHeaderSize)
	if _, err = log.ReadAt(header, 0); err == nil && bytes.HasPrefix(header, []byte("\x37\x7f\x06")) && number(header[8:]) <= maxPageSize {
		pageSize = number(header[8:])
	}
	frames, pending := map[int64]int64{}, map[int64]int64{}
	for offset := int64(logHeaderSize); pageSize > 0; offset += frameHeaderSize + pageSize {
		if _, err = log.ReadAt(frame, offset); err != nil || !bytes.Equal(frame[8:16], header[16:24]) { // Other salts mark older frames.
			break
		}
		if pending[number(frame)] = offset + frameHeaderSize; number(frame[4:]) > 0 {
			pages = number(frame[4:])
			maps.Copy(frames, pending)
			clear(pending)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return pageSize, pages, frames, err
}

// findProtected returns the path of a protected file that a result would overwrite, or "". A database and its logs count as one
// file, because replacing only some of them would damage it.
func (c *collection) findProtected(file *unitFile) (string, error) {
	base := cmp.Or(databaseOf(file.Path), file.Path)
	for _, ending := range append([]string{""}, databaseLogs...) {
		name := base + ending
		if !c.options.Protection.Covers(c.target.pathOf(name)) {
			continue
		}
		result := c.files.at(c.from.PathKey(name))
		existing, _, err := c.target.inspect(name)
		if result == nil || err != nil {
			return name, err
		}
		if difference, err := c.differenceTo(result, existing); difference != "" || err != nil { // Otherwise Collect has written it.
			return name, err
		}
	}
	return "", nil
}
