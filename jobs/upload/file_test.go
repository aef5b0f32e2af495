package upload_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/upload/uploadtest"
)

func TestOnlyOpenNoticesAChange(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "input")
	require(t, os.WriteFile(path, []byte("before"), 0o600))
	spec := uploadtest.Recipe(dir, "input")
	var hashed atomic.Int64
	spec.Progress.OnRead = func(bytes int64) { hashed.Add(bytes) }
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	if err := errors.Join(err, os.WriteFile(path, []byte("after!"), 0o600)); err != nil || hashed.Load() != spec.Size() {
		t.Fatalf("%d of %d bytes were reported: %v", hashed.Load(), spec.Size(), err)
	}
	read := func(r io.ReadCloser, err error) error {
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, r)
		return errors.Join(err, r.Close())
	}
	for _, f := range build.Files {
		if verified, unverified := read(f.Open()), read(f.OpenUnverified()); (verified != nil) != (f.Path != "") || unverified != nil {
			t.Errorf("file %q: Open gives %v, OpenUnverified %v", f.Path, verified, unverified)
		}
	}
}
