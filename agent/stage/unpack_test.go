package stage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

func TestUnpacking(t *testing.T) {
	project := t.TempDir()
	for i := range 100 {
		must(t, os.WriteFile(filepath.Join(project, fmt.Sprintf("%02d.txt", i)), fmt.Appendf(nil, "file %02d", i), 0o600))
	}
	spec, err := manifest.Read(strings.NewReader("{name: j, command: [env], platforms: [linux-64], units: 1, inputs: '*.txt'}"), "job.yaml", project, nil)
	must(t, err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	must(t, err)
	build, err = build.Pack()
	must(t, err)
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	must(t, err)
	dir, err := blobs.OpenDir(t.TempDir(), 0)
	must(t, err)
	defer dir.Close()
	job := build.ID()
	fetch := stage.Unpacking(p, dir, job, func(_ context.Context, b jobs.Blob) (string, error) {
		if !dir.Holds(job, b.Digest) {
			data, err := build.ReadBlob(b)
			if err := errors.Join(err, dir.Put(blobs.For(job), b, bytes.NewReader(data))); err != nil {
				return "", err
			}
		}
		return dir.Path(b.Digest)
	})
	expectFile := func(i int) {
		t.Helper()
		path, err := fetch(t.Context(), p.Inputs[i].Blob)
		must(t, err)
		if data, err := os.ReadFile(path); string(data) != fmt.Sprintf("file %02d", i) {
			t.Errorf("file %d is %q, %v", i, data, err)
		}
	}
	expectFile(3)
	expectFile(3)

	// A damaged pack is fetched again.
	pack := p.Ranges(p.Inputs[4].Blob)[0].Blob
	path, err := dir.Path(pack.Digest)
	must(t, err)
	must(t, os.WriteFile(path, make([]byte, pack.Size), 0o600))
	expectFile(4)

	// A job that only names the digest of another job's file does not get it.
	secret := jobs.Blob{Digest: jobs.DigestOf([]byte("secret!")), Size: 7}
	must(t, dir.Put(blobs.For(jobs.JobID{9}), secret, strings.NewReader("secret!")))
	named := p.Inputs[5].Blob.Digest
	p, err = plan.Open(build.Manifest, func(b jobs.Blob) ([]byte, error) {
		data, err := build.ReadBlob(b)
		return bytes.ReplaceAll(data, named[:], secret.Digest[:]), err
	})
	must(t, err)
	_, err = stage.Unpacking(p, dir, job, func(_ context.Context, b jobs.Blob) (string, error) { return dir.Path(b.Digest) })(t.Context(), secret)
	if _, unusable := errors.AsType[*executor.UnusableError](err); !unusable || dir.Holds(job, secret.Digest) {
		t.Errorf("another job's file: %v", err)
	}
}
