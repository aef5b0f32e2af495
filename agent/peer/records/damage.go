package records

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"syscall"

	"go.etcd.io/bbolt"
)

// The layout of bbolt's two meta pages, at the start of the file. If the newer one is damaged, bbolt silently uses the older
// one. That would undo the last transaction, such as the use of a token.
const (
	metaPages  = 2
	metaOffset = 16 // in the page
	metaLength = 56 // a checksum follows
	metaMagic  = 0xED0CDAED
)

// ErrDamaged is wrapped by the errors about a damaged file, whose kind is jobs.Corrupt.
var ErrDamaged = errors.New("is damaged")

// Damaged returns a channel that is closed when the store's file turns out to be damaged. From then on every read and write
// fails, and the store can only be closed.
func (s *Store) Damaged() <-chan struct{} { return s.db.broken }

// Damage returns the damage that was found in the store's file, or nil.
func (s *Store) Damage() error { return s.db.Damage() }

// UpdateBucket changes a small bucket of another package, which it creates if necessary. Unlike a transaction of DB, it
// detects a damaged file.
func (s *Store) UpdateBucket(name []byte, change func(*bbolt.Bucket) error) error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(name)
		if err != nil {
			return err
		}
		if err := s.db.checkEntries(name, b); err != nil {
			return err
		}
		return change(b)
	})
}

// ViewBucket is UpdateBucket for reading, which also works on a full disk. It does not call read if the bucket does not exist.
func (s *Store) ViewBucket(name []byte, read func(*bbolt.Bucket) error) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(name)
		if b == nil {
			return nil
		}
		if err := s.db.checkEntries(name, b); err != nil {
			return err
		}
		return read(b)
	})
}

// CopyTo writes a consistent copy of the store's file. Writes that make the file grow wait until it returns.
func (s *Store) CopyTo(w io.Writer) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		_, err := tx.WriteTo(w)
		return err
	})
}

// isSystemError reports whether an error comes from the operating system, and so says nothing about the file's content.
func isSystemError(err error) bool {
	return errors.As(err, new(*fs.PathError)) || errors.As(err, new(syscall.Errno))
}

func (d *database) readMeta(page int64) (meta [metaLength + 8]byte, err error) {
	if _, err = d.file.ReadAt(meta[:], page*d.pageSize+metaOffset); errors.Is(err, io.EOF) {
		err = d.markDamaged(errors.New("it was truncated"))
	}
	return meta, err
}

// checkFile detects a file that was truncated or overwritten. It may run during a write.
func (d *database) checkFile() error {
	before := d.size.Load()
	info, err := d.file.Stat()
	if err != nil {
		return err
	}
	if info.Size() < before {
		return d.markDamaged(fmt.Errorf("it shrank from %d to %d bytes", before, info.Size()))
	}
	d.size.Store(info.Size())
	for page := range int64(metaPages) {
		meta, err := d.readMeta(page)
		if err != nil {
			return err
		}
		if binary.NativeEndian.Uint32(meta[:]) != metaMagic {
			return d.markDamaged(fmt.Errorf("page %d was overwritten", page))
		}
	}
	return nil
}

// verify checks the structure of the whole file. It must not run during a write.
func (d *database) verify(tx *bbolt.Tx) error {
	if size := d.size.Load(); size < tx.Size() {
		return d.markDamaged(fmt.Errorf("it has %d bytes, expected at least %d", size, tx.Size()))
	}
	for page := range int64(metaPages) {
		meta, err := d.readMeta(page)
		if err != nil {
			return err
		}
		sum := fnv.New64a()
		_, _ = sum.Write(meta[:metaLength]) // never fails
		if sum.Sum64() != binary.NativeEndian.Uint64(meta[metaLength:]) {
			return d.markDamaged(fmt.Errorf("page %d has a wrong checksum", page))
		}
	}
	if err := d.prefetch(tx.Size()); err != nil {
		return d.markDamaged(err)
	}
	return tx.ForEach(d.checkEntries)
}

// prefetch reads the file in order. After a boot, that fills the page cache far faster than the random reads of verify would.
func (d *database) prefetch(size int64) error {
	cacheInSmallPages(d.file)
	buffer := make([]byte, min(size, 1<<20))
	for offset := int64(0); offset < size; offset += int64(len(buffer)) {
		if _, err := d.file.ReadAt(buffer[:min(int64(len(buffer)), size-offset)], offset); err != nil {
			return err
		}
	}
	return nil
}

// checkBucketHeader detects a bucket whose header was zeroed. A cursor in such a bucket would loop until memory runs out.
func checkBucketHeader(name []byte, b *bbolt.Bucket) error {
	if b == nil || b.Root() == 0 && b.Stats().InlineBucketInuse == 0 {
		return fmt.Errorf("bucket %.40q cannot be read", name)
	}
	return nil
}

// checkEntries detects zeroed entries, which bbolt has no checksums for. Their keys are out of order, or zeros run from the
// end of a key through its value.
func (d *database) checkEntries(name []byte, b *bbolt.Bucket) error {
	var previous []byte
	var releaseErr error
	err := b.ForEach(func(k, v []byte) error {
		if bytes.Compare(previous, k) >= 0 || k[len(k)-1] == 0 && len(v) > 0 && len(bytes.TrimLeft(v, "\x00")) == 0 {
			return fmt.Errorf("bucket %.40q has an overwritten entry", name)
		}
		previous, releaseErr = k, cmp.Or(releaseErr, d.countMapped(b.Tx(), len(v)))
		return nil
	})
	if err != nil {
		return d.markDamaged(err)
	}
	return releaseErr
}
