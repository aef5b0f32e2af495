package integrity

import (
	"context"
	"sync"
	"sync/atomic"

	"idlegrid/jobs"
)

// A Verifier forgets everything when it has this many entries or bytes of checksums. That only causes files to be read again.
const (
	maxEntries       = 1 << 15
	maxChecksumBytes = 16 << 20
)

// Verifier remembers what has been verified, so that all units of a machine share the work. The zero value is ready for use.
// It is safe for concurrent use.
type Verifier struct {
	mu            sync.Mutex
	contents      map[jobs.Digest]*content
	files         map[fileKey]*File
	checksumBytes int
}

type fileKey struct {
	source string
	digest jobs.Digest
}

// content holds the checksums for a digest, once a file with that digest has been read.
type content struct {
	digest    jobs.Digest
	mu        sync.Mutex // held while computing, so that concurrent units hash a file only once
	checksums Checksums
	crc       atomic.Uint32 // of the whole content; 0: unknown
}

// Checksums returns the checksums of the content with the given digest. Unless they are known, it computes them from the file
// at path, which must match the digest.
func (v *Verifier) Checksums(ctx context.Context, path string, digest jobs.Digest) (Checksums, error) {
	v.mu.Lock()
	c := v.content(digest)
	v.mu.Unlock()
	checksums, _, err := v.checksumsOf(ctx, c, path)
	return checksums, err
}

// checksumsOf also reports whether it has just computed the checksums, and so verified the file at path.
func (v *Verifier) checksumsOf(ctx context.Context, c *content, path string) (_ Checksums, computed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checksums != nil {
		return c.checksums, false, nil
	}
	if c.checksums, err = computeChecksums(ctx, path, c.digest, c.crc.Load()); err != nil {
		return nil, false, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.checksumBytes += len(c.checksums)
	return c.checksums, true, nil
}

// content returns the entry for a digest, which it creates if necessary. The caller holds v.mu.
func (v *Verifier) content(digest jobs.Digest) *content {
	if c := v.contents[digest]; c != nil {
		return c
	}
	if v.contents == nil || len(v.contents) >= maxEntries || v.checksumBytes > maxChecksumBytes {
		v.contents, v.files, v.checksumBytes = map[jobs.Digest]*content{}, map[fileKey]*File{}, 0
	}
	v.contents[digest] = &content{digest: digest}
	return v.contents[digest]
}

// Original returns the state of the file at source, which all hard links to it share.
func (v *Verifier) Original(source string, digest jobs.Digest) *File {
	v.mu.Lock()
	defer v.mu.Unlock()
	c, key := v.content(digest), fileKey{source, digest}
	if v.files[key] == nil {
		v.files[key] = &File{verifier: v, content: c, source: source}
	}
	return v.files[key]
}

// Copy returns the state of a new copy of the content with the given digest.
func (v *Verifier) Copy(digest jobs.Digest) *File {
	v.mu.Lock()
	defer v.mu.Unlock()
	return &File{verifier: v, content: v.content(digest)}
}
