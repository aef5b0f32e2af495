package stage_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload/uploadtest"
)

// secretFile is large enough for a pack of such files to have many chunks of ciphertext.
func secretFile(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "file %02d\n", i), 500) }

// openSecretJob returns a confidential job with packed files, its store, and its folder for decrypted files.
func openSecretJob(t *testing.T) (c *stage.Confidential, dir *blobs.Dir, scratch string) {
	t.Helper()
	project := t.TempDir()
	for i := range 100 {
		must(t, os.WriteFile(filepath.Join(project, fmt.Sprintf("%02d.txt", i)), secretFile(i), 0o600))
	}
	r := uploadtest.Recipe(project, "*.txt")
	r.Job.Group = &manifest.Group{Name: "hr"}
	build, err := uploadtest.Build(r).Pack()
	must(t, err)
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	build, err = confidential.Encrypt(t.Context(), build, confidential.Readers{Submitter: public, Machines: []ed25519.PublicKey{public}}, t.TempDir())
	must(t, err)
	dir, err = blobs.OpenDir(t.TempDir(), 0)
	must(t, err)
	t.Cleanup(func() { must(t, dir.Close()) })
	scratch = t.TempDir()
	c, err = stage.OpenConfidential(t.Context(), stage.ConfidentialOptions{
		ID: build.ID(), Public: build.Manifest, Reader: private, Dir: dir, Scratch: scratch,
		Fetch: func(_ context.Context, b jobs.Blob) (string, error) {
			if !dir.Has(b.Digest) {
				data, err := build.ReadBlob(b)
				if err := errors.Join(err, dir.Put(blobs.For(build.ID()), b, bytes.NewReader(data))); err != nil {
					return "", err
				}
			}
			return dir.Path(b.Digest)
		},
	})
	must(t, err)
	return c, dir, scratch
}

func expectDecrypted(t *testing.T, c *stage.Confidential, files *stage.Decrypted, i int) {
	t.Helper()
	path, err := files.Fetch(t.Context(), slices.Collect(c.Plan.AllInputs())[i].Blob)
	must(t, err)
	if data, err := os.ReadFile(path); !bytes.Equal(data, secretFile(i)) {
		t.Errorf("file %d is %.20q, %v", i, data, err)
	}
}

func TestDecryptedFilesStayOutOfTheStoreAndCountAgainstItsQuota(t *testing.T) {
	c, dir, scratch := openSecretJob(t)
	files := c.NewDecrypted()
	for i := range 100 {
		expectDecrypted(t, c, files, i)
		if dir.Has(slices.Collect(c.Plan.AllInputs())[i].Blob.Digest) {
			t.Errorf("the store has file %d", i)
		}
	}
	dir.SetQuota(dir.Usage().Bytes)
	more := c.NewDecrypted()
	if _, err := more.Fetch(t.Context(), slices.Collect(c.Plan.AllInputs())[0].Blob); jobs.KindOf(err) != jobs.Exhausted {
		t.Errorf("beyond the quota: %v", err)
	}
	must(t, files.Close())
	expectDecrypted(t, c, more, 0)
	must(t, more.Close())
	if left, err := os.ReadDir(scratch); len(left) > 0 || err != nil {
		t.Errorf("%d files are left, %v", len(left), err)
	}
}

func TestDamagedCiphertextIsFetchedAgain(t *testing.T) {
	c, dir, _ := openSecretJob(t)
	expectDecrypted(t, c, c.NewDecrypted(), 50)
	for _, kept := range dir.List() {
		path, err := dir.Path(kept.Blob.Digest)
		must(t, err)
		must(t, os.WriteFile(path, make([]byte, kept.Blob.Size), 0o600))
	}
	expectDecrypted(t, c, c.NewDecrypted(), 50)
}

func TestConfidentialJobCannotNameAnotherJobsFile(t *testing.T) {
	c, dir, _ := openSecretJob(t)
	other := jobs.Blob{Digest: jobs.DigestOf([]byte("secret!")), Size: 7}
	must(t, dir.Put(blobs.For(jobs.JobID{9}), other, strings.NewReader("secret!")))
	if path, err := c.NewDecrypted().Fetch(t.Context(), other); err == nil {
		t.Errorf("it gets %s", path)
	}
}
