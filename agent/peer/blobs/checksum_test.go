package blobs_test

import (
	"bytes"
	"hash/crc32"
	"os"
	"testing"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
)

// The damage leaves the file's size and time as they were.
func TestChecksumFindsSilentDamage(t *testing.T) {
	for name, check := range map[string]func(*testing.T, *network, *blobs.Dir, jobs.Digest) error{
		"Verify": func(t *testing.T, _ *network, s *blobs.Dir, d jobs.Digest) error { return s.Verify(t.Context(), d) },
		"Scrub":  func(t *testing.T, _ *network, s *blobs.Dir, d jobs.Digest) error { return s.Scrub(t.Context(), d) },
		"Get": func(t *testing.T, n *network, s *blobs.Dir, d jobs.Digest) error {
			p := n.node("p")
			n.serve("p", blobs.NewService(blobs.ServiceOptions{Store: s, Policy: &p.rules, Key: p.key, Allow: p.rules.check}))
			time.Sleep(time.Hour) // A blob that has just arrived is sent unchecked.
			_, err := get(t, n, p, job, d)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				s := blobstest.OpenStore(t, t.TempDir(), 0)
				own, err := s.PutNew(blobs.For(job), int64(len(content)), bytes.NewReader(content[1:]))
				if err != nil {
					t.Fatal(err)
				}
				for d, data := range map[jobs.Digest][]byte{blobstest.Put(t, s, job, content).Digest: content, own.Digest: content[1:]} {
					if got := s.CRC32C(d); got != crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) || s.Verify(t.Context(), d) != nil {
						t.Fatalf("the checksum of an intact blob is %x", got)
					}
				}
				path, err := s.Path(own.Digest)
				if err == nil {
					err = os.WriteFile(path, content[:own.Size], 0o600)
				}
				if err != nil || os.Chtimes(path, time.Time{}, blobs.FileTime()) != nil {
					t.Fatal("cannot damage the blob: ", err)
				}
				if expectKind(t, check(t, n, s, own.Digest), jobs.Corrupt); s.Has(own.Digest) {
					t.Error("the damaged blob is still stored")
				}
			})
		})
	}
}
