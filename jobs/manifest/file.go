package manifest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"os"
	"time"

	"idlegrid/jobs"
)

// File is where the bytes of a blob are: in a file of the submitter or in memory.
type File struct {
	Blob jobs.Blob
	// Path is the local file, "" for what was made here. To read it, use Open, which notices changes.
	Path string

	dir              string // the job's folder, and
	name             string // the file in it
	allowed          []allowedFolder
	modified         time.Time
	data             []byte // of what was made here
	members          []File // of a pack: its bytes are theirs
	offset, fileSize int64  // of a part of a split file; otherwise fileSize is 0
}

// Open returns the blob's bytes. When they are no longer those that were hashed, reading ends in an error
// of kind jobs.Invalid instead of io.EOF; never trust what was read before io.EOF.
func (f File) Open() (io.ReadCloser, error) {
	if f.members != nil {
		return &chainReader{files: f.members, open: File.Open}, nil
	}
	if f.name == "" {
		return io.NopCloser(bytes.NewReader(f.data)), nil
	}
	r, err := f.openUnverified()
	if err != nil {
		return nil, err
	}
	return &verifier{ReadCloser: r, file: f, hash: sha256.New()}, nil
}

// OpenUnverified is Open without the hashing, for a reader that verifies the blob itself.
func (f File) OpenUnverified() (io.ReadCloser, error) {
	switch {
	case f.members != nil:
		return &chainReader{files: f.members, open: File.OpenUnverified}, nil
	case f.name == "":
		return f.Open()
	}
	return f.openUnverified()
}

// openUnverified opens a file of the submitter, or a part of one.
func (f File) openUnverified() (io.ReadCloser, error) {
	dir, err := openFolder(f.dir, f.allowed)
	if err != nil {
		return nil, err
	}
	defer dir.close() // An open file outlives its root.
	r, err := dir.open(f.name)
	if err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: %w", f.Path, err), "%s", jobs.HintOf(err))
	}
	if f.fileSize == 0 {
		return r, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(r, f.offset, f.Blob.Size), r}, nil
}

// Unchanged returns an error, of kind jobs.Invalid, if the file was written to since it was hashed, as far as its size and time
// tell.
func (f File) Unchanged() error {
	if f.modified.IsZero() { // generated, or a cached package
		return nil
	}
	info, err := os.Stat(f.Path)
	if err != nil || info.Size() != cmp.Or(f.fileSize, f.Blob.Size) || !info.ModTime().Equal(f.modified) {
		return changed(f.Path)
	}
	return nil
}

// verifier passes a file on and compares it at its end with what was hashed before.
type verifier struct {
	io.ReadCloser
	file File
	hash hash.Hash
	size int64
}

func (v *verifier) Read(p []byte) (int, error) {
	n, err := v.ReadCloser.Read(p)
	v.hash.Write(p[:n]) // A hash's Write never fails.
	v.size += int64(n)
	grown := v.size > v.file.Blob.Size
	ended := err == io.EOF
	if grown || ended && jobs.Digest(v.hash.Sum(nil)) != v.file.Blob.Digest {
		if v.file.modified.IsZero() {
			return 0, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the cached package %s is damaged", v.file.Path), "delete it, and submit again")
		}
		return 0, changed(v.file.Path)
	}
	return n, err
}

func changed(path string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s changed since it was checked", path), "submit again")
}

// chainReader reads files one after another, and has at most one of them open.
type chainReader struct {
	files   []File
	open    func(File) (io.ReadCloser, error)
	current io.ReadCloser
}

func (c *chainReader) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if c.current == nil {
			if len(c.files) == 0 {
				return 0, io.EOF
			}
			if c.current, err = c.open(c.files[0]); err != nil {
				return 0, err
			}
			c.files = c.files[1:]
		}
		if n, err = c.current.Read(p); errors.Is(err, io.EOF) {
			err = c.Close()
		}
	}
	return n, err
}

func (c *chainReader) Close() error {
	current := c.current
	if c.current = nil; current == nil {
		return nil
	}
	return current.Close()
}
