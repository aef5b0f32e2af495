// Package provenance remembers, in the user's cache, which tables, files and folders gridctl has written outside its results folders.
// Later commands use that to distinguish results from the user's own files.
package provenance

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
)

const (
	// maxEntryAge is how long an entry is kept after it was last written.
	maxEntryAge = 365 * 24 * time.Hour
	entrySuffix = ".gz"
)

// Store is the folder of the records. It also keeps the review of each job's missing files.
// The zero value remembers nothing and records nothing.
//
// Each table, collection and job has one entry: a file of text lines, compressed with gzip, whose checksum reveals damage.
// An entry that is damaged or unreadable counts as absent. That is safe, because its files then count as the user's.
type Store struct{ Dir string }

// UserStore returns the store in the user's cache folder, or the zero value if there is no such folder.
func UserStore() Store {
	cache, err := os.UserCacheDir()
	if err != nil {
		return Store{}
	}
	return Store{Dir: filepath.Join(cache, "idlegrid", "written")}
}

// TableRecord describes a table that gridctl wrote.
type TableRecord struct {
	Job      jobs.Digest
	Complete bool
}

// Table returns the record of a table. ours is true only if gridctl wrote that file and its content is unchanged.
func (s Store) Table(path string) (r TableRecord, ours bool) {
	r, _, ours = s.findTable(path)
	return r, ours
}

// findTable also returns the line of the table's entry that describes its current content.
func (s Store) findTable(path string) (r TableRecord, line string, ours bool) {
	path, err := filepath.Abs(path)
	if err != nil {
		return TableRecord{}, "", false
	}
	if _, err := os.Stat(filepath.Join(s.Dir, entryName("table", path))); err != nil { // This saves reading the file.
		return TableRecord{}, "", false
	}
	digest, err := digestOfTable(path)
	intact := err == nil && s.read(entryName("table", path), func(text string) error {
		if strings.HasPrefix(text, digest.String()) {
			line = text
		}
		return nil
	})
	var content, job string
	_, scanErr := fmt.Sscan(line, &content, &job, &r.Complete)
	if r.Job, err = jobs.ParseDigest(job); !intact || cmp.Or(scanErr, err) != nil {
		return TableRecord{}, "", false
	}
	return r, line, true
}

// RecordTable records the content that a table is about to get. The record of its current content stays, so that the table counts
// as gridctl's at whichever moment the process is killed.
func (s Store) RecordTable(path string, content jobs.Digest, r TableRecord) error {
	if s.Dir == "" {
		return nil
	}
	var lines []string
	if _, current, ours := s.findTable(path); ours {
		lines = append(lines, current)
	}
	lines = append(lines, fmt.Sprintf("%s %s %t", content, r.Job, r.Complete)) // The last release uses only the last line.
	absolute, err := filepath.Abs(path)
	if err == nil {
		err = s.write(entryName("table", absolute), slices.Values(lines))
	}
	if err != nil {
		return fmt.Errorf("record that gridctl wrote %s: %w", path, err)
	}
	return nil
}

func digestOfTable(path string) (jobs.Digest, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return jobs.Digest{}, err
	}
	if !info.Mode().IsRegular() {
		return jobs.Digest{}, jobs.Errorf(jobs.Invalid, "%s is not a regular file", path)
	}
	return undo.DigestOf(os.Open, path)
}

// LoadReview decodes the value that SaveReview has stored for a job, and reports whether there is one.
func (s Store) LoadReview(job jobs.Digest, into any) bool {
	var text []byte
	return s.read(entryName("review", job.String()), func(line string) error {
		text = append(text, line...)
		return nil
	}) && json.Unmarshal(text, into) == nil
}

// SaveReview stores what a later download needs to compare a job's results with its folder.
func (s Store) SaveReview(job jobs.Digest, review any) error {
	if s.Dir == "" {
		return nil
	}
	text, err := json.MarshalIndent(review, "", "") // The length of a line is limited.
	if err == nil {
		err = s.write(entryName("review", job.String()), strings.SplitSeq(string(text), "\n"))
	}
	if err != nil {
		return fmt.Errorf("a later download cannot check for missing files: %w", err)
	}
	return nil
}

// File is a file that userfolder.Collect wrote, by its path in the target.
type File struct {
	Path   string
	Digest jobs.Digest // zero if it took the place of a user's file, so that it is never removed
}

// Collected returns the files that were collected from a results folder into a target. Both paths are absolute.
func (s Store) Collected(from, target string) (files []File) {
	found := s.read(entryName("collected", from, target), func(line string) error {
		hex, quoted, _ := strings.Cut(line, " ")
		digest, digestErr := jobs.ParseDigest(hex)
		path, err := strconv.Unquote(quoted)
		files = append(files, File{strings.Clone(path), digest}) // The clone frees the line.
		return cmp.Or(digestErr, err)
	})
	if !found {
		return nil
	}
	return files
}

// RecordCollected replaces the list that Collected returns.
func (s Store) RecordCollected(from, target string, files iter.Seq[File]) error {
	if s.Dir == "" {
		return nil
	}
	err := s.write(entryName("collected", from, target), func(yield func(string) bool) {
		for file := range files {
			if !yield(file.Digest.String() + " " + strconv.Quote(file.Path)) {
				return
			}
		}
	})
	if err != nil {
		return fmt.Errorf("record the files that gridctl wrote in %s: %w", target, err)
	}
	return nil
}

func entryName(key ...string) string {
	return jobs.DigestOf([]byte(strings.Join(key, "\x00"))).String() + entrySuffix
}

// read calls visit with each line of an entry, and reports whether the entry exists and is intact.
func (s Store) read(name string, visit func(line string) error) bool {
	if s.Dir == "" {
		return false
	}
	file, err := os.Open(filepath.Join(s.Dir, name))
	if err != nil {
		return false
	}
	defer file.Close() // It is only read.
	text, err := gzip.NewReader(file)
	if err != nil {
		return false
	}
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		if visit(lines.Text()) != nil {
			return false
		}
	}
	return lines.Err() == nil
}

// write replaces an entry atomically, and deletes the old ones.
func (s Store) write(name string, lines iter.Seq[string]) error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	dir, err := os.OpenRoot(s.Dir)
	if err != nil {
		return err
	}
	err = durable.WriteStream(dir, name, 0o600, func(file io.Writer) error {
		buffer := bufio.NewWriter(file)
		text := gzip.NewWriter(buffer)
		for line := range lines {
			if _, err := io.WriteString(text, line+"\n"); err != nil {
				return err
			}
		}
		return cmp.Or(text.Close(), buffer.Flush())
	})
	return errors.Join(err, removeOldEntries(dir), dir.Close())
}

// removeOldEntries tolerates another gridctl that deletes the same entries.
func removeOldEntries(dir *os.Root) error {
	entries, err := fs.ReadDir(dir.FS(), ".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, err := jobs.ParseDigest(strings.TrimSuffix(e.Name(), entrySuffix)); err != nil && !durable.IsLeftOver(e.Name()) {
			continue
		}
		info, err := dir.Lstat(e.Name())
		if err == nil && time.Since(info.ModTime()) > maxEntryAge {
			err = dir.Remove(e.Name())
		}
		if err := durable.IgnoreMissing(err); err != nil {
			return err
		}
	}
	return nil
}
