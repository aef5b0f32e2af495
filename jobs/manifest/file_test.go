package manifest

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/jobs"
)

func TestOnlyOpenNoticesAChange(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "input")
	writeErr := os.WriteFile(path, []byte("before"), 0o600)
	spec, err := Options{}.Read(strings.NewReader("name: j\ncommand: cat input\ninputs: [input]\nunits: 1"), "job.yaml", dir)
	if err := errors.Join(writeErr, err); err != nil {
		t.Fatal(err)
	}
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
