package stage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
	"idlegrid/jobs/upload/uploadtest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestUnpacking(t *testing.T) {
	project := t.TempDir()
	for i := range 100 {
		must(t, os.WriteFile(filepath.Join(project, fmt.Sprintf("%02d.txt", i)), fmt.Appendf(nil, "file %02d", i), 0o600))
	}
	build, err := uploadtest.Build(uploadtest.Recipe(project, "*.txt")).Pack()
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
		path, err := fetch(t.Context(), slices.Collect(p.AllInputs())[i].Blob)
		must(t, err)
		if data, err := os.ReadFile(path); string(data) != fmt.Sprintf("file %02d", i) {
			t.Errorf("file %d is %q, %v", i, data, err)
		}
	}
	expectFile(3)
	expectFile(3)

	// A damaged pack is fetched again.
	pack := p.Ranges(slices.Collect(p.AllInputs())[4].Blob)[0].Blob
	path, err := dir.Path(pack.Digest)
	must(t, err)
	must(t, os.WriteFile(path, make([]byte, pack.Size), 0o600))
	expectFile(4)

	// A job that only names the digest of another job's file does not get it.
	secret := jobs.Blob{Digest: jobs.DigestOf([]byte("secret!")), Size: 7}
	must(t, dir.Put(blobs.For(jobs.JobID{9}), secret, strings.NewReader("secret!")))
	named := slices.Collect(p.AllInputs())[5].Blob.Digest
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

// splitPlan returns the plan of a job with one file that is split into these parts, and the bytes of the job's blobs.
func splitPlan(t *testing.T, parts ...string) (*plan.Plan, map[jobs.Blob][]byte) {
	stored := map[jobs.Blob][]byte{}
	store := func(data []byte) jobs.Blob {
		b := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
		stored[b] = data
		return b
	}
	whole := []byte(strings.Join(parts, ""))
	file := &gridv1.Input{Path: "file", Blob: record.BlobToProto(jobs.Blob{Digest: jobs.DigestOf(whole), Size: int64(len(whole))})}
	var list []manifest.Input
	for i, part := range parts {
		file.Parts = append(file.Parts, uint32(i))
		list = append(list, manifest.Input{Path: fmt.Sprint(".grid/data/", i), Blob: store([]byte(part)), Role: manifest.RoleData})
	}
	index, err := proto.Marshal(&gridv1.InputList{Inputs: []*gridv1.Input{file}})
	must(t, err)
	encoded, err := manifest.EncodeInputs(append(list, manifest.Input{Path: ".grid/index", Blob: store(index), Role: manifest.RoleIndex}))
	must(t, err)

	build := uploadtest.Build(uploadtest.Recipe(t.TempDir(), ""))
	build.Manifest.Inputs, build.Manifest.Features = store(encoded), []string{"packed"}
	p, err := plan.Open(build.Manifest, func(b jobs.Blob) ([]byte, error) { return stored[b], nil })
	must(t, err)
	return p, stored
}

// Three units need a split file at once, on a disk that has room for the file and its parts only once.
func TestSplitFileIsJoinedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const want = "first, second and third"
		p, stored := splitPlan(t, "first, ", "second ", "and third")
		dir, err := blobs.OpenDir(t.TempDir(), 2*int64(len(want)))
		must(t, err)
		defer dir.Close()
		job := jobs.JobID{1}
		var downloads atomic.Int64
		fetch := stage.Unpacking(p, dir, job, func(_ context.Context, b jobs.Blob) (string, error) {
			if data, isPart := stored[b]; isPart {
				downloads.Add(1)
				time.Sleep(time.Second)
				if err := dir.Put(blobs.For(job), b, bytes.NewReader(data)); err != nil {
					return "", err
				}
			}
			return dir.Path(b.Digest)
		})
		var units sync.WaitGroup
		for range 3 {
			units.Go(func() {
				path, fetchErr := fetch(t.Context(), slices.Collect(p.AllInputs())[0].Blob)
				if data, err := os.ReadFile(path); fetchErr != nil || string(data) != want {
					t.Errorf("the file is %q: %v, %v", data, fetchErr, err)
				}
			})
		}
		if units.Wait(); downloads.Load() != 3 {
			t.Errorf("%d downloads of 3 parts", downloads.Load())
		}
	})
}

// A part that no peer supplies is a fault of the pool, and must not fail the unit.
func TestMissingPartIsNotTheJobsFault(t *testing.T) {
	p, _ := splitPlan(t, "first", "second")
	dir, err := blobs.OpenDir(t.TempDir(), 0)
	must(t, err)
	defer dir.Close()
	for _, kind := range []jobs.ErrorKind{jobs.Unavailable, jobs.Corrupt} {
		fault := jobs.Errorf(kind, "no part")
		_, err = stage.Unpacking(p, dir, jobs.JobID{1}, func(context.Context, jobs.Blob) (string, error) { return "", fault })(t.Context(), slices.Collect(p.AllInputs())[0].Blob)
		if _, unusable := errors.AsType[*executor.UnusableError](err); unusable || !errors.Is(err, fault) {
			t.Errorf("%v: %v", kind, err)
		}
	}
}
