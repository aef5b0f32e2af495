package stage

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"os"
	"sync"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// Confidential is an opened confidential job, whose stored blobs are fetched into a store.
type Confidential struct {
	Plan *plan.Plan
	Key  *confidential.Key

	job     *confidential.Job
	options ConfidentialOptions
}

// ConfidentialOptions are the inputs of OpenConfidential.
type ConfidentialOptions struct {
	ID     jobs.JobID
	Public *manifest.Manifest
	Reader ed25519.PrivateKey
	Dir    *blobs.Dir
	Fetch  Fetch // stores the job's ciphertexts and public packages in Dir
	// Scratch is the folder for decrypted files. They never enter Dir, from which peers could get them.
	Scratch string
}

// OpenConfidential is OpenPlan for an encrypted job. The text of an *executor.UnusableError may reveal the job's content. The
// result is never nil: after an error it has the key, if that could be read, so that the error can be reported encrypted.
func OpenConfidential(ctx context.Context, o ConfidentialOptions) (*Confidential, error) {
	c := &Confidential{options: o}
	return c, withReader(ctx, o.Fetch, func(read plan.ReadBlob) (err error) {
		if c.job, err = confidential.Open(o.Public, o.Reader, read); err != nil {
			return err
		}
		c.Key = c.job.Key
		c.Plan, err = plan.Open(c.job.Manifest, c.job.Reader(read))
		return err
	})
}

// HasOnlyPublicPackages reports whether the submitter has proven to have all of the job's packages. Only then may Load use an
// installed environment without fetching them.
func (c *Confidential) HasOnlyPublicPackages() bool {
	for in := range c.Plan.AllInputs() {
		if in.Role != manifest.RolePackage {
			continue
		}
		if _, encrypted, err := c.job.Stored(in.Blob); encrypted || err != nil {
			return false
		}
	}
	return true
}

// Decrypted is a set of decrypted files that are removed together.
type Decrypted struct {
	of *Confidential

	mu      sync.Mutex // guards the fields below
	paths   map[jobs.Blob]string
	removes []func() error
}

// NewDecrypted returns an empty set. The caller closes it.
func (c *Confidential) NewDecrypted() *Decrypted {
	return &Decrypted{of: c, paths: map[jobs.Blob]string{}}
}

// Close removes the files.
func (d *Decrypted) Close() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, remove := range d.removes {
		err = errors.Join(err, remove())
	}
	clear(d.paths)
	d.removes = nil
	return err
}

// Fetch supplies any file of the job's plan.
func (d *Decrypted) Fetch(ctx context.Context, file jobs.Blob) (string, error) {
	d.mu.Lock()
	path, present := d.paths[file]
	d.mu.Unlock()
	if present {
		return path, nil
	}
	c := d.of
	ranges := c.Plan.Ranges(file)
	if ranges == nil {
		if _, encrypted, err := c.job.Stored(file); err == nil && !encrypted {
			return c.options.Fetch(ctx, file)
		}
		ranges = []manifest.Range{{Blob: file, Size: file.Size}}
	}
	var stored []jobs.Blob
	for _, r := range ranges {
		parts, encrypted, err := c.job.Stored(r.Blob)
		if err != nil || !encrypted {
			return "", unusable(jobs.Errorf(jobs.Invalid, "a file of the job is not among its encrypted blobs"))
		}
		stored = append(stored, parts...)
	}
	err := retryAfterVerifying(ctx, c.options.Dir, stored, func() (mismatch bool, err error) {
		path, mismatch, err = d.write(ctx, file, ranges)
		return mismatch, err
	})
	return path, err
}

// write decrypts a file. It reports a mismatch if its blobs were fetched but do not give that file.
func (d *Decrypted) write(ctx context.Context, file jobs.Blob, ranges []manifest.Range) (path string, mismatch bool, err error) {
	reader := &rangeReader{of: d.of}
	parts := make([]record.Content, len(ranges))
	for i, r := range ranges {
		parts[i] = record.Content{Size: r.Size, Open: func() (io.ReadCloser, error) { return reader.open(ctx, r) }}
	}
	r := record.Concatenate(parts).Reader()
	path, remove, err := d.of.options.Dir.WriteScratch(d.of.options.Scratch, file, blobs.Until(ctx, r))
	if err == nil {
		d.mu.Lock()
		d.paths[file], d.removes = path, append(d.removes, remove)
		d.mu.Unlock()
	}
	return path, jobs.KindOf(err) == jobs.Corrupt && reader.fetchErr == nil, errors.Join(err, r.Close())
}

// rangeReader opens ranges of a confidential job's blobs.
type rangeReader struct {
	of       *Confidential
	fetchErr error
}

// open returns the plaintext of a range. A ciphertext may be evicted afterwards, so a file needs little extra space.
func (rr *rangeReader) open(ctx context.Context, r manifest.Range) (io.ReadCloser, error) {
	stored, _, err := rr.of.job.Stored(r.Blob)
	if err != nil {
		return nil, err
	}
	var sections []io.Reader
	var files openFiles
	for _, part := range stored {
		f, err := rr.openStored(ctx, part)
		if rr.fetchErr = err; err != nil {
			return nil, errors.Join(err, files.Close())
		}
		files = append(files, f)
		plaintext, err := rr.of.Key.Decrypt(f, part.Size)
		if err != nil {
			return nil, errors.Join(err, files.Close())
		}
		skipped := min(r.Offset, plaintext.Size())
		sections, r.Offset = append(sections, io.NewSectionReader(plaintext, skipped, plaintext.Size()-skipped)), r.Offset-skipped
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(io.MultiReader(sections...), r.Size), files}, nil
}

func (rr *rangeReader) openStored(ctx context.Context, b jobs.Blob) (*os.File, error) {
	o := &rr.of.options
	defer o.Dir.Pin(o.ID, b.Digest)()
	path, err := o.Fetch(ctx, b)
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

type openFiles []*os.File

func (files openFiles) Close() (err error) {
	for _, f := range files {
		err = errors.Join(err, f.Close())
	}
	return err
}
