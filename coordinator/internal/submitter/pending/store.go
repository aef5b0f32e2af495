package pending

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

const (
	folderName   = "pending-commands"
	recordSuffix = ".json"
	lockSuffix   = ".lock"

	// keptAfterEnd is how long the agents keep the results of a job that was cancelled or sealed.
	keptAfterEnd = time.Hour
)

// Store holds the records of one login.
type Store struct {
	dir string
	// expiredBefore lets List delete records. It must be a time that the coordinator has confirmed.
	expiredBefore time.Time
}

// Open returns the store in a login's folder. It creates nothing.
func Open(login string) (Store, error) {
	dir, err := filepath.Abs(filepath.Join(login, folderName))
	return Store{dir: dir}, err
}

// Dir returns the store's absolute path, which identifies its login.
func (s Store) Dir() string { return s.dir }

func (s Store) path(job jobs.JobID, suffix string) string {
	return filepath.Join(s.dir, job.String()+suffix)
}

// Listing has the records of a store, oldest first.
type Listing struct {
	Interrupted []Record
	Running     []Record // a process is delivering the job
	Lost        []Record // the results expired before they were delivered, if this computer's date is right
}

// List returns the records. After an error, it still returns those that it could read.
func (s Store) List() (l Listing, err error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return l, durable.IgnoreMissing(err)
	}
	for _, e := range entries {
		if job, parseErr := jobs.ParseJobID(strings.TrimSuffix(e.Name(), recordSuffix)); parseErr == nil {
			err = errors.Join(err, durable.IgnoreMissing(s.addTo(&l, job))) // Its command may have just ended.
		}
	}
	for _, list := range [][]Record{l.Interrupted, l.Running, l.Lost} {
		slices.SortFunc(list, func(a, b Record) int { return a.Started.Compare(b.Started) })
	}
	return l, err
}

func (s Store) addTo(l *Listing, job jobs.JobID) error {
	c, err := s.lock(job, 0)
	if errors.Is(err, ErrRunning) {
		var r Record
		if err = s.read(job, &r, nil); err == nil {
			l.Running = append(l.Running, r)
		}
		return err
	} else if err != nil {
		return err
	}
	if err := s.read(job, &c.Record, nil); err != nil {
		return errors.Join(err, c.Release())
	}
	switch {
	case c.Expires.Before(s.expiredBefore), c.Expires.IsZero():
		return c.Discard()
	case time.Now().Before(c.Expires):
		l.Interrupted = append(l.Interrupted, c.Record)
	default:
		l.Lost = append(l.Lost, c.Record)
	}
	return c.Release()
}

// read decodes a job's file. details may be nil.
func (s Store) read(job jobs.JobID, r *Record, details *Details) error {
	file, err := os.Open(s.path(job, recordSuffix))
	if err != nil {
		return err
	}
	defer file.Close() // It is only read.
	decoder := json.NewDecoder(file)
	r.Job, err = job, decoder.Decode(r)
	switch {
	case r.Format > format:
		return jobs.Errorf(jobs.Unsupported, "only a newer gridctl can resume job %s", job.Short())
	case err == nil && (r.Format != format || slices.ContainsFunc(r.Temporary, isOutside)):
		err = errors.New("its content is not valid")
	case err == nil && details != nil:
		err = decoder.Decode(details)
	}
	if err != nil {
		return fmt.Errorf("%s is damaged (%w); delete it, and get the job's results with: gridctl results %s", file.Name(), err, job.Short())
	}
	return nil
}

func isOutside(name string) bool { return !filepath.IsLocal(name) || filepath.Clean(name) == "." }

// MarkEnded lets the record of a job that was just cancelled or sealed expire with its results. It does nothing unless the job's
// command was interrupted.
func (s Store) MarkEnded(job jobs.JobID) error {
	c, err := s.claim(job, 0)
	if errors.Is(err, ErrRunning) {
		return nil
	} else if err != nil {
		return durable.IgnoreMissing(err)
	}
	if !c.Ended {
		c.Ended, c.Expires = true, time.Now().Add(keptAfterEnd)
		err = c.save()
	}
	return errors.Join(err, c.Release())
}

// Remove deletes all records, for a login that is being removed.
func (s Store) Remove() error { return os.RemoveAll(s.dir) }
