// Package integrity detects files that are damaged on disk while units use them.
//
// A file is compared with its SHA-256 digest once, or with a CRC-32C from a caller that has done so. That pass
// also computes a CRC-32C of each block. Later checks use those
// checksums, which are several times faster and can verify a part of a file. They guard against accidents, not attackers.
package integrity

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"sync"

	"idlegrid/jobs"
)

const (
	blockSize = 16 << 10
	// The sizes of the parts of Checksums.
	headerSize   = 8
	checksumSize = 4
)

// ErrDamaged is wrapped in the error for a file whose content is not the expected one.
var ErrDamaged = errors.New("the file is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// buffers keeps the checks after short units from allocating.
var buffers = sync.Pool{New: func() any { return new([8 * blockSize]byte) }}

// Checksums describes a file's content: its size, followed by the CRC-32C of each block, all little-endian.
type Checksums []byte

func (c Checksums) size() int64 { return int64(binary.LittleEndian.Uint64(c)) }

// check verifies whole blocks that were read at offset. Only the file's last block may be short.
func (c Checksums) check(data []byte, offset int64) error {
	for len(data) > 0 {
		block := data[:min(len(data), blockSize)]
		want := binary.LittleEndian.Uint32(c[headerSize+offset/blockSize*checksumSize:])
		if crc32.Checksum(block, castagnoli) != want {
			return fmt.Errorf("%w: the block at byte %d has changed", ErrDamaged, offset)
		}
		data, offset = data[len(block):], offset+blockSize
	}
	return nil
}

// compare reads a whole file and returns an error unless it matches.
func (c Checksums) compare(ctx context.Context, path string) error {
	size, err := readChunks(ctx, path, func(chunk []byte, offset int64) error {
		if offset+int64(len(chunk)) > c.size() {
			return fmt.Errorf("%w: it has more than %d bytes", ErrDamaged, c.size())
		}
		return c.check(chunk, offset)
	})
	if err == nil && size != c.size() {
		return fmt.Errorf("%w: it has %d bytes, expected %d", ErrDamaged, size, c.size())
	}
	return err
}

// computeChecksums returns the checksums of a file, or an error unless it has the given CRC-32C, or the digest if that is zero.
func computeChecksums(ctx context.Context, path string, digest jobs.Digest, crc uint32) (Checksums, error) {
	var whole hash.Hash = crc32.New(castagnoli)
	want, checksums := binary.BigEndian.AppendUint32(nil, crc), make(Checksums, headerSize)
	if crc == 0 {
		whole, want = sha256.New(), digest[:]
	}
	size, err := readChunks(ctx, path, func(chunk []byte, _ int64) error {
		whole.Write(chunk)
		for ; len(chunk) > 0; chunk = chunk[min(len(chunk), blockSize):] {
			checksums = binary.LittleEndian.AppendUint32(checksums, crc32.Checksum(chunk[:min(len(chunk), blockSize)], castagnoli))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(whole.Sum(nil), want) {
		return nil, fmt.Errorf("%w: it does not match its digest", ErrDamaged)
	}
	binary.LittleEndian.PutUint64(checksums, uint64(size))
	return checksums, nil
}

// readChunks passes a file to use in chunks of whole blocks, and returns its size.
func readChunks(ctx context.Context, path string, use func(chunk []byte, offset int64) error) (size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	buffer := buffers.Get().(*[8 * blockSize]byte)
	defer buffers.Put(buffer)
	for {
		n, readErr := f.ReadAt(buffer[:], size)
		if readErr != nil && !errors.Is(readErr, io.EOF) {
			return 0, readErr
		}
		if err := use(buffer[:n], size); err != nil {
			return 0, err
		}
		if size += int64(n); readErr != nil {
			return size, nil
		}
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
	}
}
