package integrity

import (
	"context"
	"os"
	"sync"
	"time"
)

// File tracks whether one file on disk still has its expected content. It is safe for concurrent use.
type File struct {
	verifier *Verifier
	content  *content
	source   string // empty for a copy
	budget   Budget // for reading the file although its metadata is unchanged

	mu       sync.Mutex
	metadata metadata // as last observed
	version  int      // increases when the metadata changes or a check fails
	verified int      // the latest version whose content was correct
}

// metadata is the part of a file's status that changes when the file is written or replaced.
type metadata struct {
	size, modified int64
	// The inode and its change time are zero except on Linux. Unlike the modification time, programs cannot set them.
	inode   uint64
	changed int64
}

func readMetadata(path string) (metadata, error) {
	info, err := os.Stat(path)
	if err != nil {
		return metadata{}, err
	}
	m := metadata{size: info.Size(), modified: info.ModTime().UnixNano()}
	m.inode, m.changed = inodeOf(info)
	return m, nil
}

// Expect sets the CRC-32C of the file's whole content, unless it is zero. The first check then needs no SHA-256. The caller must
// have computed it from bytes that have the file's digest.
func (f *File) Expect(crc uint32) {
	if crc != 0 {
		f.content.crc.Store(crc)
	}
}

// observe starts a new version if the file's metadata has changed. The caller holds f.mu.
func (f *File) observe(path string) error {
	current, err := readMetadata(path)
	if current != f.metadata {
		f.metadata = current
		f.version++
	}
	return err
}

// ChangeLinks calls change, which adds or removes a hard link to the file. That updates the file's change time, which would
// otherwise make the next check read the whole file.
func (f *File) ChangeLinks(change func() error) error {
	if f.source == "" {
		return change()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before, beforeErr := readMetadata(f.source)
	if err := change(); err != nil {
		return err
	}
	// If the source is gone or has changed, the old metadata stays, and the next check reads the file.
	if after, err := readMetadata(f.source); err == nil && beforeErr == nil && before == f.metadata {
		f.metadata.changed = after.changed
	}
	return nil
}

// check verifies the file through one of its paths. It reads the content if force is set, if the metadata has changed since the
// last successful read, or if the units' running time has paid for another read.
func (f *File) check(ctx context.Context, path string, ran time.Duration, force bool) error {
	f.mu.Lock()
	err := f.observe(path)
	version, changed := f.version, f.verified != f.version
	f.mu.Unlock()
	if due := f.budget.Due(ran); err != nil || !due && !changed && !force {
		return err
	}
	err = f.read(ctx, path)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		f.version++ // so that the other units that use the file check it too
		return err
	}
	f.verified = max(f.verified, version)
	return nil
}

func (f *File) read(ctx context.Context, path string) error {
	checksums, computed, err := f.verifier.checksumsOf(ctx, f.content, path)
	if err != nil || computed {
		return err
	}
	return f.budget.Spend(func() error { return checksums.compare(ctx, path) })
}
