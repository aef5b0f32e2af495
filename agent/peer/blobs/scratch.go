package blobs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// WriteScratch writes and verifies a blob like Put, but into a temporary file in a folder outside the store. The file counts
// against the quota until remove is called. It is not synced, and no peer can ask for it.
func (s *Dir) WriteScratch(folder string, b jobs.Blob, r io.Reader) (path string, remove func() error, err error) {
	if err := s.reserveMakingRoom(Claim{Kind: Unpacked}, b.Size); err != nil {
		return "", nil, err
	}
	f, err := os.CreateTemp(folder, "decrypted-")
	if err != nil {
		s.release(b.Size)
		return "", nil, s.explainFullDisk(err)
	}
	remove = sync.OnceValue(func() error {
		s.release(b.Size)
		return durable.IgnoreMissing(durable.RetryWhileOpen(func() error { return os.Remove(f.Name()) }))
	})
	err = errors.Join(copyVerified(f, b, paced{Reader: r, throttle: s.Throttle}), f.Close())
	if err == nil {
		err = os.Chtimes(f.Name(), time.Time{}, FileTime())
	}
	if err != nil {
		return "", nil, errors.Join(s.explainFullDisk(fmt.Errorf("write a temporary file: %w", err)), remove())
	}
	return f.Name(), remove, nil
}
