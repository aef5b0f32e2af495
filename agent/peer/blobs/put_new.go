package blobs

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"idlegrid/jobs"
)

// PutNew is Put for at most maxSize bytes that this peer makes, and whose digest is known only afterwards, such as a pack.
func (s *Dir) PutNew(c Claim, maxSize int64, r io.Reader) (b jobs.Blob, err error) {
	if err := s.reserveMakingRoom(c, maxSize); err != nil {
		return b, err
	}
	fresh := false
	defer func() {
		if fresh {
			maxSize -= b.Size
		}
		s.release(maxSize)
	}()
	temp := s.tempName()
	crc, err := s.writeSynced(temp, func(w io.Writer) error {
		hash, buffer := sha256.New(), buffers.Get().(*[chunkSize]byte)
		defer buffers.Put(buffer)
		size, err := io.CopyBuffer(io.MultiWriter(w, hash), io.LimitReader(paced{Reader: r, throttle: s.Throttle}, maxSize+1), buffer[:])
		if b = (jobs.Blob{Digest: jobs.Digest(hash.Sum(nil)), Size: size}); err == nil && size > maxSize {
			err = jobs.Errorf(jobs.Internal, "it has more than the expected %d bytes", maxSize)
		}
		return err
	})
	if err != nil {
		return jobs.Blob{}, s.explainFullDisk(errors.Join(fmt.Errorf("store a new blob: %w", err), s.removeFile(temp)))
	}
	fresh, err = s.commit(c, b, temp, crc)
	return b, s.explainFullDisk(err)
}
