package integrity

import (
	"errors"
	"fmt"
	"io"
)

// Reader returns only bytes that match their checksums. It is not safe for concurrent use.
type Reader struct {
	file      io.ReaderAt
	checksums Checksums
	// block is the last block that was read in part. It serves the small reads that follow.
	block       []byte
	blockOffset int64
}

// NewReader returns a Reader for a file with the given checksums.
func NewReader(file io.ReaderAt, checksums Checksums) *Reader {
	return &Reader{file: file, checksums: checksums}
}

// Size returns the size that the file should have.
func (r *Reader) Size() int64 { return r.checksums.size() }

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) && offset < r.Size() {
		count, err := r.readSome(p[n:], offset)
		if err != nil {
			return n, err
		}
		n, offset = n+count, offset+int64(count)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// readSome reads whole blocks directly into p, or else copies a part of one block.
func (r *Reader) readSome(p []byte, offset int64) (int, error) {
	start := offset - offset%blockSize
	if whole := min(int64(len(p)-len(p)%blockSize), r.Size()-offset); start == offset && whole > 0 {
		return int(whole), r.readBlocks(p[:whole], offset)
	}
	if len(r.block) == 0 || r.blockOffset != start {
		if r.block == nil {
			r.block = make([]byte, min(blockSize, r.Size()))
		}
		r.block, r.blockOffset = r.block[:min(blockSize, r.Size()-start)], start
		if err := r.readBlocks(r.block, start); err != nil {
			r.block = r.block[:0]
			return 0, err
		}
	}
	return copy(p, r.block[offset-start:]), nil
}

func (r *Reader) readBlocks(p []byte, offset int64) error {
	switch n, err := r.file.ReadAt(p, offset); {
	case n == len(p):
		return r.checksums.check(p, offset)
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%w: it ends at byte %d of %d", ErrDamaged, offset+int64(n), r.Size())
	default:
		return err
	}
}
