package pending

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/gofrs/flock"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

const (
	// lockTimeout covers the moment for which List in another process holds each lock.
	lockTimeout = time.Second
	lockRetry   = 20 * time.Millisecond
)

// ErrRunning means that another process holds the claim on a job.
var ErrRunning = errors.New("another gridctl is delivering it")

// Claim is the exclusive right to deliver a job. It ends with one call of Release, Finish or Discard.
type Claim struct {
	Record
	Details
	// Resumed is set if another process has written the record.
	Resumed bool
	// Concluded is set by the holder if resuming would not change the command's result, even if that is an error.
	Concluded bool

	store Store
	lock  *flock.Flock
}

// Create stores a new record and claims it.
func (s Store) Create(r Record, d Details) (*Claim, error) {
	if err := cmp.Or(checkEncoding(&r, &d), durable.PrivateFolder(s.dir)); err != nil {
		return nil, err
	}
	c, err := s.lock(r.Job, lockTimeout)
	if err != nil {
		return nil, err
	}
	r.Format = format
	c.Record, c.Details = r, d
	if err := c.save(); err != nil {
		return nil, errors.Join(err, c.Release())
	}
	return c, nil
}

// checkEncoding refuses the texts that JSON would change. Package parallel has checked the command and its values.
func checkEncoding(r *Record, d *Details) error {
	o := &d.Options
	texts := append([]string{r.Folder.Path, r.Folder.Resolved, o.Dir, o.Collect, o.Table, o.From}, o.Columns...)
	if p := d.Parallel; p != nil {
		texts = append(texts, p.LogPath, p.Units.TagLine)
	}
	if i := slices.IndexFunc(texts, func(text string) bool { return !utf8.ValidString(text) }); i >= 0 {
		return fmt.Errorf("%q is not UTF-8 text", texts[i])
	}
	return nil
}

// Claim claims the record of an interrupted command. The error is ErrRunning or fs.ErrNotExist if another process was faster.
func (s Store) Claim(job jobs.JobID) (*Claim, error) { return s.claim(job, lockTimeout) }

func (s Store) claim(job jobs.JobID, timeout time.Duration) (*Claim, error) {
	if _, err := os.Stat(s.path(job, recordSuffix)); err != nil { // Most jobs have no record, and need no lock file.
		return nil, err
	}
	c, err := s.lock(job, timeout)
	if err != nil {
		return nil, err
	}
	if err := s.read(job, &c.Record, &c.Details); err != nil {
		return nil, errors.Join(err, c.Release())
	}
	c.Resumed = true
	return c, nil
}

// lock returns a claim whose record has not been read.
func (s Store) lock(job jobs.JobID, timeout time.Duration) (*Claim, error) {
	c := &Claim{Record: Record{Job: job}, store: s, lock: flock.New(s.path(job, lockSuffix))}
	for range 1 + timeout/lockRetry {
		if locked, err := c.lock.TryLock(); err != nil {
			return nil, fmt.Errorf("lock %s: %w", c.lock.Path(), err)
		} else if locked {
			return c, nil
		}
		time.Sleep(min(lockRetry, timeout))
	}
	return nil, ErrRunning
}

func (c *Claim) save() error {
	dir, err := os.OpenRoot(c.store.dir)
	if err != nil {
		return err
	}
	err = durable.WriteStream(dir, c.Job.String()+recordSuffix, 0o600, func(w io.Writer) error {
		encoder := json.NewEncoder(w)
		return cmp.Or(encoder.Encode(c.Record), encoder.Encode(c.Details))
	})
	return errors.Join(err, dir.Close())
}

// Release ends the claim, and keeps the record for a later command.
func (c *Claim) Release() error {
	err := c.lock.Unlock() // Windows deletes no file that is open.
	// The lock file outlives its record. Otherwise two processes could each lock a file of that name, and both read the record.
	if _, statErr := os.Stat(c.store.path(c.Job, recordSuffix)); errors.Is(statErr, fs.ErrNotExist) {
		err = errors.Join(err, removeFile(c.lock.Path()))
	}
	return err
}

// Finish is Discard for a command that has delivered all results, so it also deletes a temporary results folder. That can take
// long. If the process is killed meanwhile, the next List deletes the rest, and nobody resumes from a part of the results.
// It also deletes the records that had expired when this command started.
func (c *Claim) Finish() (err error) {
	if c.Options.Temporary {
		c.Ended, c.Expires, c.Temporary = true, time.Time{}, append(c.Temporary, c.Options.Dir)
		c.Details = Details{}
		err = c.save()
	}
	err = errors.Join(err, c.Discard())
	c.store.expiredBefore = c.Started // The coordinator admits no job from the future.
	_, _ = c.store.List()             // The next command reports any damaged record.
	return err
}

// Discard deletes the record and its temporary folders, and ends the claim. The downloaded results stay.
func (c *Claim) Discard() (err error) {
	for _, name := range c.Temporary {
		err = errors.Join(err, os.RemoveAll(filepath.Join(c.Folder.Resolved, name)))
	}
	return errors.Join(err, removeFile(c.store.path(c.Job, recordSuffix)), c.Release())
}

func removeFile(path string) error {
	return durable.IgnoreMissing(durable.RetryWhileOpen(func() error { return os.Remove(path) }))
}
