package upload

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"hash"
	"io"
	"os"
	"path/filepath"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/record"
)

// File is the source of a blob's bytes: a file of the submitter, a part of one, several of them, or memory.
type File struct {
	Blob jobs.Blob
	// Path is the local file. It is empty for packs and generated blobs; see also IsPart. To read it, use Open, which notices changes.
	Path string
	// Public marks a conda package that anybody can download.
	Public bool

	// The fields below are few, because a job may have a million files.
	isUserFile bool   // it is not generated or cached, and has a modification time
	modified   int64  // in Unix nanoseconds
	name       string // in the folder of its source; empty unless it is read from disk
	from       *fileSource
}

// fileSource holds the parts of a File that the files of a folder share, or that few files have. It is immutable.
type fileSource struct {
	dir              string
	allowed          []jobdir.Allowed
	data             []byte // of a generated blob, or the header before a part
	members          []File // of a pack: its bytes are theirs
	offset, fileSize int64  // of a part of a split file; otherwise fileSize is 0
}

// source also works for a File that was made outside this package.
func (f File) source() fileSource {
	if f.from == nil {
		return fileSource{}
	}
	return *f.from
}

// IsPart reports whether the blob is only a part of the file at Path.
func (f File) IsPart() bool { return f.source().fileSize > 0 }

// Open returns the blob's bytes. When they are no longer those that were hashed, reading ends in an error
// of kind jobs.Invalid instead of io.EOF; never trust what was read before io.EOF.
func (f File) Open() (io.ReadCloser, error) { return f.open((*fileOpener).verified) }

// OpenUnverified is Open without the hashing, for a reader that verifies the blob itself.
func (f File) OpenUnverified() (io.ReadCloser, error) { return f.open((*fileOpener).unverified) }

// open applies a method of fileOpener to the file, or to each member of a pack.
func (f File) open(method func(*fileOpener, File) (io.ReadCloser, error)) (io.ReadCloser, error) {
	opener, members := &fileOpener{}, f.source().members
	if members == nil {
		defer opener.close() // An open file outlives its root.
		return method(opener, f)
	}
	parts := make([]record.Content, len(members))
	for i := range members {
		parts[i] = record.Content{Size: members[i].Blob.Size, Open: func() (io.ReadCloser, error) { return method(opener, members[i]) }}
	}
	return packReader{record.Concatenate(parts).Reader(), opener}, nil
}

type packReader struct {
	io.ReadCloser
	opener *fileOpener
}

func (r packReader) Close() error {
	defer r.opener.close()
	return r.ReadCloser.Close()
}

// fileOpener opens files that are not packs, and keeps the folder of the last one open.
type fileOpener struct{ dir *jobdir.Dir }

func (o *fileOpener) close() {
	if o.dir != nil {
		o.dir.Close()
		o.dir = nil
	}
}

func (o *fileOpener) verified(f File) (io.ReadCloser, error) {
	r, err := o.unverified(f)
	if err != nil || f.name == "" {
		return r, err
	}
	return &verifier{ReadCloser: r, file: f, hash: sha256.New()}, nil
}

func (o *fileOpener) unverified(f File) (_ io.ReadCloser, err error) {
	from := f.source()
	if f.name == "" {
		return io.NopCloser(bytes.NewReader(from.data)), nil
	}
	if o.dir == nil || o.dir.Path != from.dir {
		o.close()
		if o.dir, err = jobdir.Open(from.dir, from.allowed); err != nil {
			return nil, err
		}
	}
	r, _, err := o.dir.Reopen(f.name)
	if err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: %w", f.Path, err), "it has changed since it was checked: submit again")
	}
	if !f.IsPart() {
		return r, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(from.data), io.NewSectionReader(r, from.offset, f.Blob.Size-int64(len(from.data)))), r}, nil
}

// Unchanged returns an error, of kind jobs.Invalid, if the file was written to since it was hashed, as far as its size and time
// tell.
func (f File) Unchanged() error {
	if !f.isUserFile { // generated, or a cached package
		return nil
	}
	info, err := os.Stat(f.Path)
	if err != nil || info.Size() != cmp.Or(f.source().fileSize, f.Blob.Size) || info.ModTime().UnixNano() != f.modified {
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
		if !v.file.isUserFile {
			return 0, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the cached package %s is damaged", v.file.Path), "delete it, and submit again")
		}
		return 0, changed(v.file.Path)
	}
	return n, err
}

func changed(path string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s changed since it was checked", path), "submit again")
}

// LocalFile returns the source of a blob that gridctl has written to a file.
func LocalFile(path string, blob jobs.Blob) File {
	return File{Blob: blob, Path: path, name: filepath.Base(path), from: &fileSource{dir: filepath.Dir(path)}}
}
