// Package reuse keeps the results of units on the submitter's PC by their keys (plan.Unit.Key), so that a job with "reuse: true"
// runs only the units that changed.
//
//	DIR/results/ab/KEY   an encoded outcome, a trailer in JSON, and the trailer's length in four bytes
//	DIR/jobs/ID          which results a submitted job reuses
//	DIR/jobs/ID.outdated marks a job whose job.yaml was submitted again, with other units, without any having to run
//	DIR/runs/KEY         the last run of a job in a folder, from which Select explains changes
//	DIR/distrusted/KEY   marks a PC that was revoked or gave wrong results
//
// Results are a cache. They are not synced to disk and are verified whenever they are read, and a damaged one counts as absent.
package reuse

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	// MaxBytes bounds the files of a store, apart from those that the current job uses.
	MaxBytes = 20 << 30
	// MaxIdle is how long an unused file is kept.
	MaxIdle = 90 * 24 * time.Hour

	lengthSize = 4
	maxTrailer = 16 << 10
	// blockSize is the disk space that even a tiny file takes.
	blockSize = 4 << 10
)

// Store is a folder of results. Several goroutines and processes may use it at once.
type Store struct{ Dir string }

// UserStore returns the store in the user's cache folder. It creates nothing.
func UserStore() (Store, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return Store{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "reuse needs a cache folder: %w", err), "set that variable, or remove reuse from job.yaml")
	}
	return Store{Dir: filepath.Join(base, "idlegrid", "reuse")}, nil
}

// trailer describes the run that gave a result.
type trailer struct {
	// OwnOutputs identifies the unit's own earlier outputs, if it had any. It may have read them, so the result needs them to exist.
	OwnOutputs jobs.Digest `json:",omitzero"`

	Digest  jobs.Digest
	Times   jobs.Times
	Attempt uint32
	Agent   jobs.AgentID
	// ResumedFrom are the other PCs from whose checkpoints the run resumed.
	ResumedFrom []jobs.AgentID `json:",omitempty"`
	Runtime     string
	Platform    string
	Group       string `json:",omitempty"` // of the job that gave the result
	// Selected is when the job that gave the result was prepared. The result of an earlier job never replaces it.
	Selected time.Time
}

func (s Store) resultPath(key jobs.Digest) string {
	name := key.String()
	return filepath.Join(s.Dir, "results", name[:2], name)
}

// save keeps a successful result, unless a job that was selected later has saved or invalidated one with that key. t has the
// fields that r lacks.
func (s Store) save(key jobs.Digest, r *results.Result, t trailer) error {
	if s.hasLater(key, t.Selected) {
		return nil
	}
	return replaceFile(s.resultPath(key), func(w io.Writer) error {
		hash := sha256.New()
		if _, err := r.Data().Encoded().WriteTo(io.MultiWriter(w, hash)); err != nil {
			return err
		}
		t.Digest, t.Times, t.Attempt = jobs.Digest(hash.Sum(nil)), r.Times, r.Attempt
		t.Agent, t.Runtime, t.Platform = r.Agent, r.Runtime, r.Platform
		return t.write(w)
	})
}

// move gives a result another key, under the same condition as save. It does nothing if there is no such result.
func (s Store) move(from, to jobs.Digest, selected time.Time) error {
	if _, ok := s.trailerOf(from); !ok || s.hasLater(to, selected) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(s.resultPath(to)), 0o700); err != nil {
		return err
	}
	return durable.RetryWhileOpen(func() error { return os.Rename(s.resultPath(from), s.resultPath(to)) })
}

// hasLater reports whether a job that was selected later has saved or invalidated a result.
func (s Store) hasLater(key jobs.Digest, selected time.Time) bool {
	old, ok := s.trailerOf(key)
	return ok && old.Selected.After(selected)
}

// trailerOf returns the trailer of a result without verifying its outcome. An unreadable result counts as absent.
func (s Store) trailerOf(key jobs.Digest) (trailer, bool) {
	f, err := os.Open(s.resultPath(key))
	if err != nil {
		return trailer{}, false
	}
	defer f.Close() // It was only read.
	t, _, ok := readTrailer(f)
	return t, ok
}

// forget invalidates the result of a job, so that not even that job saves it again. It keeps the result of a later job.
func (s Store) forget(key jobs.Digest, selected time.Time) error {
	if s.hasLater(key, selected) {
		return nil
	}
	return s.invalidate(key, selected.Add(time.Nanosecond))
}

// invalidate replaces a result with a trailer that matches no outcome, so that fetching an earlier job does not bring it back.
func (s Store) invalidate(key jobs.Digest, selected time.Time) error {
	return replaceFile(s.resultPath(key), trailer{Selected: selected}.write)
}

func (t trailer) write(w io.Writer) error {
	text, err := json.Marshal(t)
	if err == nil {
		_, err = w.Write(binary.BigEndian.AppendUint32(text, uint32(len(text))))
	}
	return err
}

// replaceFile makes a file appear whole. Only its owner can read it.
func replaceFile(path string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temp := filepath.Join(filepath.Dir(path), durable.TempName())
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	if err = cmp.Or(write(w), w.Flush(), f.Close()); err == nil {
		err = durable.RetryWhileOpen(func() error { return os.Rename(temp, path) })
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	return nil
}

// load verifies a result and passes it to use, which may read its data until it returns. The digest is zero if the store has no
// intact result with that key.
func (s Store) load(key jobs.Digest, accept func(trailer) bool, use func(*results.Result) error) (jobs.Digest, error) {
	f, err := os.Open(s.resultPath(key))
	if errors.Is(err, fs.ErrNotExist) {
		return jobs.Digest{}, nil
	} else if err != nil {
		return jobs.Digest{}, fmt.Errorf("read a saved result: %w", err)
	}
	defer f.Close() // It was only read.
	t, outcome, ok := parseResult(f)
	if !ok || !accept(t) {
		return jobs.Digest{}, nil
	}
	return t.Digest, use(&results.Result{
		Status: ledger.Accepted, Stream: outcome, Reused: true,
		Times: t.Times, Attempt: t.Attempt, Agent: t.Agent, Runtime: t.Runtime, Platform: t.Platform,
	})
}

func parseResult(f *os.File) (trailer, *record.OutcomeStream, bool) {
	t, size, ok := readTrailer(f)
	if !ok {
		return t, nil, false
	}
	outcome, err := record.OpenOutcome(f, size)
	if err != nil {
		return t, nil, false
	}
	digest, err := outcome.Digest()
	return t, outcome, err == nil && digest == t.Digest
}

// readTrailer also returns the size of the outcome before the trailer.
func readTrailer(f *os.File) (t trailer, outcomeSize int64, ok bool) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil || size < lengthSize {
		return t, 0, false
	}
	tail := make([]byte, min(size, maxTrailer))
	if _, err := f.ReadAt(tail, size-int64(len(tail))); err != nil {
		return t, 0, false
	}
	end := int64(len(tail) - lengthSize)
	length := int64(binary.BigEndian.Uint32(tail[end:]))
	ok = length <= end && json.Unmarshal(tail[end-length:end], &t) == nil
	return t, size - lengthSize - length, ok
}

// prune deletes files that were not used for MaxIdle, and then the least recently used until the store fits into limit bytes.
// It keeps the files that were used since the given time.
func (s Store) prune(limit int64, since time.Time) error {
	type file struct {
		path string
		size int64
		used time.Time
	}
	var files []file
	var total int64
	err := filepath.WalkDir(s.Dir, func(path string, e fs.DirEntry, err error) error {
		if path == s.distrustedDir() && err == nil {
			return fs.SkipDir // A mark must outlast every result of its PC.
		}
		if err != nil || e.IsDir() {
			return durable.IgnoreMissing(err) // Another gridctl may be pruning too.
		}
		info, err := e.Info()
		if err != nil {
			return durable.IgnoreMissing(err)
		}
		if info.ModTime().Before(since) {
			size := max(info.Size(), blockSize)
			files, total = append(files, file{path, size, info.ModTime()}), total+size
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(files, func(a, b file) int { return a.used.Compare(b.used) })
	for _, f := range files {
		isJob := filepath.Dir(f.path) == s.jobsDir() // It is small, and its job's results cannot be fetched without it.
		if since.Sub(f.used) > MaxIdle || total > limit && !isJob {
			err, total = errors.Join(err, durable.IgnoreMissing(os.Remove(f.path))), total-f.size
		}
	}
	return err
}
