package reuse

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// submission is the content of a file in jobs/. It describes the whole job, of which the grid has only a subset.
type submission struct {
	Manifest []byte
	Blobs    map[jobs.Digest][]byte // the input list and the unit table
	Reused   []jobs.Digest
	Unkeyed  map[uint64][]string // see Project.UnkeyedOutputs
	Selected time.Time
}

func (s Store) jobsDir() string { return filepath.Join(s.Dir, "jobs") }

// Record remembers on disk that the job id runs the missing units of whole, the build of j.Plan. Call it before submitting.
func (j *Job) Record(id jobs.JobID, whole *upload.Build) (err error) {
	record := submission{Manifest: whole.Payload, Blobs: map[jobs.Digest][]byte{}, Reused: j.reused, Unkeyed: j.unkeyed, Selected: j.selected}
	if _, err := plan.Open(whole.Manifest, func(b jobs.Blob) (_ []byte, err error) {
		record.Blobs[b.Digest], err = whole.ReadBlob(b)
		return record.Blobs[b.Digest], err
	}); err != nil {
		return err
	}
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(record); err != nil {
		return fmt.Errorf("encode the list of reused results: %w", err)
	}
	if err := os.MkdirAll(j.store.jobsDir(), 0o700); err != nil {
		return fmt.Errorf("save the list of reused results: %w", err)
	}
	dir, err := os.OpenRoot(j.store.jobsDir())
	if err != nil {
		return fmt.Errorf("save the list of reused results: %w", err)
	}
	return errors.Join(durable.WriteFile(dir, id.String(), encoded.Bytes(), 0o600), dir.Close())
}

// Recorded returns the whole job behind a submitted one, or nil if it was not submitted from this store.
func (s Store) Recorded(id jobs.JobID, submitted *manifest.Manifest, notify func(notice.Notice)) (*Job, error) {
	path := filepath.Join(s.jobsDir(), id.String())
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // Absence is an ordinary answer.
	} else if err != nil {
		return nil, fmt.Errorf("read the list of reused results: %w", err)
	}
	distrusted, err := s.loadDistrusted()
	if err != nil {
		return nil, err
	}
	j, err := s.decodeSubmission(data, distrusted, notify)
	if err == nil && uint64(len(j.Missing)) != submitted.Units {
		err = errors.New("it lists other units than the job has")
	}
	if err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Corrupt, "%s is damaged: %w", path, err), "submit the job again")
	}
	return j, nil
}

func (s Store) decodeSubmission(data []byte, distrusted pcSet, notify func(notice.Notice)) (*Job, error) {
	var record submission
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(&record); err != nil {
		return nil, err
	}
	m, err := manifest.Decode(record.Manifest)
	if err != nil {
		return nil, err
	}
	if uint64(len(record.Reused)) != m.Units {
		return nil, errors.New("it does not list every unit")
	}
	p, err := plan.Open(m, func(b jobs.Blob) ([]byte, error) {
		if jobs.DigestOf(record.Blobs[b.Digest]) != b.Digest {
			return nil, errors.New("wrong checksum")
		}
		return record.Blobs[b.Digest], nil
	})
	if err != nil {
		return nil, err
	}
	j := s.newJob(p, record.Reused, distrusted, record.Selected, notify)
	j.unkeyed = record.Unkeyed
	return j, nil
}

func (s Store) outdatedMark(id jobs.JobID) string {
	return filepath.Join(s.jobsDir(), id.String()+".outdated")
}

// Supersede is for a job in which no unit has to run, so that its name still leads to an earlier job. It marks that job as
// outdated, unless it has the same units.
func (j *Job) Supersede(id jobs.JobID, earlier *manifest.Manifest) error {
	recorded, err := j.store.Recorded(id, earlier, j.notify)
	if err != nil && jobs.KindOf(err) != jobs.Corrupt {
		return err
	}
	if recorded != nil {
		before, beforeErr := Fingerprint(recorded.Plan)
		now, nowErr := Fingerprint(j.Plan)
		if err := errors.Join(beforeErr, nowErr); err != nil {
			return err
		}
		if before == now {
			return durable.IgnoreMissing(os.Remove(j.store.outdatedMark(id)))
		}
	}
	return replaceFile(j.store.outdatedMark(id), func(io.Writer) error { return nil })
}

// IsOutdated reports whether Supersede has marked a job.
func (s Store) IsOutdated(id jobs.JobID) bool {
	_, err := os.Lstat(s.outdatedMark(id))
	return err == nil
}
