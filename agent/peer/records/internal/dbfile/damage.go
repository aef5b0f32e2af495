package dbfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"

	"go.etcd.io/bbolt"

	"idlegrid/jobs"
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

// Damaged returns a channel that is closed when the file turns out to be damaged.
func (d *DB) Damaged() <-chan struct{} { return d.broken }

// MarkDamaged records the first sign of damage, and returns the error for it.
func (d *DB) MarkDamaged(cause error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.damage == nil {
		d.damage = jobs.WithHint(jobs.Errorf(jobs.Corrupt, "%s %w: %w", d.o.Path, ErrDamaged, cause),
			"an agent or coordinator sets the file aside when it starts, and recovers the records from its peers")
		close(d.broken)
	}
	return d.damage
}

// Damage returns the damage that was found, or nil.
func (d *DB) Damage() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.damage
}

// readAt reads a part of the file that must exist.
func (d *DB) readAt(buffer []byte, offset int64) error {
	_, err := d.file.ReadAt(buffer, offset)
	switch {
	case errors.Is(err, io.EOF):
		return d.MarkDamaged(errors.New("it was truncated"))
	case slices.ContainsFunc(badSectorErrors, func(bad error) bool { return errors.Is(err, bad) }):
		return d.MarkDamaged(err)
	}
	return err
}

func (d *DB) readMeta(page int64) (meta [metaLength + 8]byte, err error) {
	err = d.readAt(meta[:], page*d.pageSize+metaOffset)
	return meta, err
}

// checkFile detects a file that was truncated or overwritten. It may run during a write.
func (d *DB) checkFile() error {
	before := d.size.Load()
	info, err := d.file.Stat()
	if err != nil {
		return err
	}
	if info.Size() < before {
		return d.MarkDamaged(fmt.Errorf("it shrank from %d to %d bytes", before, info.Size()))
	}
	d.size.Store(info.Size())
	for page := range int64(metaPages) {
		meta, err := d.readMeta(page)
		if err != nil {
			return err
		}
		if binary.NativeEndian.Uint32(meta[:]) != metaMagic {
			return d.MarkDamaged(fmt.Errorf("page %d was overwritten", page))
		}
	}
	return nil
}

// checkAtOpen checks the structure of the whole file. It must not run during a write.
func (d *DB) checkAtOpen(tx *bbolt.Tx) error {
	if size := d.size.Load(); size < tx.Size() {
		return d.MarkDamaged(fmt.Errorf("it has %d bytes, expected at least %d", size, tx.Size()))
	}
	for page := range int64(metaPages) {
		meta, err := d.readMeta(page)
		if err != nil {
			return err
		}
		sum := fnv.New64a()
		_, _ = sum.Write(meta[:metaLength]) // never fails
		if sum.Sum64() != binary.NativeEndian.Uint64(meta[metaLength:]) {
			return d.MarkDamaged(fmt.Errorf("page %d has a wrong checksum", page))
		}
	}
	return d.checkPages(tx)
}

// checkAfterPanic looks for any damage that can make a transaction's function panic. It looks up every key, because a scan does not
// read the keys in the branch pages.
func (d *DB) checkAfterPanic(tx *bbolt.Tx) error {
	for _, name := range d.o.Buckets {
		if err := checkBucketHeader(name, tx.Bucket(name)); err != nil {
			return d.MarkDamaged(err)
		}
	}
	if err := d.checkPages(tx); err != nil {
		return err
	}
	return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
		search := b.Cursor()
		return b.ForEach(func(k, v []byte) error {
			if found, _ := search.Seek(k); !bytes.Equal(found, k) || int64(len(k)+len(v)) > tx.Size() {
				return d.MarkDamaged(fmt.Errorf("bucket %.40q has an overwritten page", name))
			}
			return d.CountMapped(tx, len(v))
		})
	})
}

func (d *DB) checkPages(tx *bbolt.Tx) error {
	if err := d.prefetch(tx.Size()); err != nil {
		return err
	}
	return tx.ForEach(d.CheckEntries)
}

// prefetch reads the file in order. After a boot, that fills the page cache far faster than the random reads of checkPages would.
func (d *DB) prefetch(size int64) error {
	cacheInSmallPages(d.file)
	buffer := make([]byte, min(size, 1<<20))
	for offset := int64(0); offset < size; offset += int64(len(buffer)) {
		if err := d.readAt(buffer[:min(int64(len(buffer)), size-offset)], offset); err != nil {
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

// CheckEntries detects zeroed entries, which bbolt has no checksums for. Their keys are out of order, or zeros run from the
// end of a key through its value.
func (d *DB) CheckEntries(name []byte, b *bbolt.Bucket) error {
	var previous []byte
	var releaseErr error
	err := b.ForEach(func(k, v []byte) error {
		if bytes.Compare(previous, k) >= 0 || k[len(k)-1] == 0 && len(v) > 0 && len(bytes.TrimLeft(v, "\x00")) == 0 {
			return fmt.Errorf("bucket %.40q has an overwritten entry", name)
		}
		previous, releaseErr = k, cmp.Or(releaseErr, d.CountMapped(b.Tx(), len(v)))
		return nil
	})
	if err != nil {
		return d.MarkDamaged(err)
	}
	return releaseErr
}
