package stored

import (
	"bytes"
	"iter"
	"slices"

	"go.etcd.io/bbolt"
)

// WithPrefix iterates over the entries of a bucket whose keys have a prefix.
func WithPrefix(b *bbolt.Bucket, prefix []byte) iter.Seq2[[]byte, []byte] {
	return Ascend(b, prefix, prefix)
}

// Ascend is WithPrefix from the first key that is not lower than start.
func Ascend(b *bbolt.Bucket, prefix, start []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.Cursor()
		for k, v := c.Seek(start); bytes.HasPrefix(k, prefix) && yield(k, v); {
			k, v = c.Next()
		}
	}
}

// Descend is WithPrefix in reverse order.
func Descend(b *bbolt.Bucket, prefix []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.Cursor()
		last := c.Prev
		if k, _ := c.Seek(PastPrefix(prefix)); k == nil {
			last = c.Last
		}
		for k, v := last(); bytes.HasPrefix(k, prefix) && yield(k, v); {
			k, v = c.Prev()
		}
	}
}

// PastPrefix returns a key between those with a prefix and all higher ones.
func PastPrefix(prefix []byte) []byte {
	return slices.Concat(prefix, bytes.Repeat([]byte{0xff}, len(Key{})))
}

// DeletePrefix deletes the entries whose keys have a prefix.
func DeletePrefix(b *bbolt.Bucket, prefix []byte) error {
	var keys [][]byte // Deleting under a moving cursor skips keys.
	for k := range WithPrefix(b, prefix) {
		keys = append(keys, bytes.Clone(k))
	}
	return DeleteKeys(b, keys)
}

// DeleteKeys deletes entries.
func DeleteKeys(b *bbolt.Bucket, keys [][]byte) error {
	for _, k := range keys {
		if err := b.Delete(k); err != nil {
			return err
		}
	}
	return nil
}
