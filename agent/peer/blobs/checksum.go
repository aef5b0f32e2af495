package blobs

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/crc32"

	"idlegrid/jobs"
)

// A Dir hashes a blob once, as it writes it, and keeps a CRC-32C of the same bytes in memory. Later checks for damage use that,
// which is many times faster. Scrub, and every check after a restart, use the digest.

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CRC32C returns the checksum of a blob's verified bytes, or 0 if it is not known.
func (x *index) CRC32C(d jobs.Digest) uint32 {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e, ok := x.blobs[d]; ok {
		return e.crc
	}
	return 0
}

func (x *index) setCRC32C(d jobs.Digest, crc uint32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e, ok := x.blobs[d]; ok {
		e.crc = crc
	}
}

// checker takes bytes, and compares them with the expected ones.
type checker struct {
	hash.Hash
	want []byte
}

func (c *checker) matches() bool { return bytes.Equal(c.Sum(nil), c.want) }

// digestChecker is for bytes from any source.
func digestChecker(d jobs.Digest) *checker { return &checker{sha256.New(), d[:]} }

// damageChecker is for the bytes of a stored blob.
func damageChecker(s Store, d jobs.Digest) *checker {
	if dir, ok := s.(*Dir); ok {
		if crc := dir.CRC32C(d); crc != 0 {
			return &checker{crc32.New(castagnoli), binary.BigEndian.AppendUint32(nil, crc)}
		}
	}
	return digestChecker(d)
}
