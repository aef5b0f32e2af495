package worker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestUnitFileIsNotHashedForEachUnit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(10, 1)
		d.openDir(t, 0)
		put := func(data []byte, err error) jobs.Blob {
			b := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
			if err := errors.Join(err, d.o.Dir.Put(blobs.Claim{Job: d.s.id.Job, Kind: blobs.Cached}, b, bytes.NewReader(data))); err != nil {
				t.Fatal(err)
			}
			return b
		}
		model, m := put([]byte("model"), nil), d.s.job.Manifest
		m.Runtime, m.Program, m.SuccessCodes, m.Features = manifest.RuntimeWasm, put([]byte("program"), nil), []uint32{0}, []string{"roles"}
		table := manifest.Table{Columns: []manifest.Column{{Name: "size", Values: slices.Repeat([]string{"10"}, 10)}}, Inputs: []string{"model${size}"}}
		m.Inputs = put(manifest.EncodeInputs([]manifest.Input{
			{Path: "model10", Role: manifest.RolePerUnit, Blob: model},
			{Path: "table", Role: manifest.RoleTable, Blob: put(table.Encode())},
		}))
		var job *stage.Job
		for unit, step := range []struct {
			load   bool
			wait   time.Duration
			hashed bool
		}{{true, time.Second, true}, {false, time.Second, false}, {false, reverifyAfter, true}, {true, time.Second, true}} {
			var err error
			if step.load {
				if job, err = d.load(t.Context(), d.s.job); err != nil {
					t.Fatal(err)
				}
			}
			before := time.Now()
			time.Sleep(step.wait)
			if _, err = job.Unit(t.Context(), uint64(unit)); err != nil || d.o.Dir.VerifiedAfter(model.Digest, before) != step.hashed {
				t.Errorf("unit %d: expected %+v; error: %v", unit, step, err)
			}
		}
	})
}

// installer is a Runner whose packages need 50 bytes of the blob store's quota.
type installer struct {
	stuck
	dir *blobs.Dir
}

func (i installer) Prepare(context.Context, *executor.Program) error {
	if i.dir.Room() < 50 {
		return jobs.Errorf(jobs.Exhausted, "no room")
	}
	return nil
}

func TestInstallEvictsBlobs(t *testing.T) {
	d := newDesk(1, 1)
	d.openDir(t, 100)
	d.o.Runner = installer{dir: d.o.Dir}
	data := make([]byte, 70)
	old := jobs.Blob{Digest: jobs.DigestOf(data), Size: 70}
	if err := d.o.Dir.Put(blobs.Claim{Job: jobs.JobID{1}, Kind: blobs.Own}, old, bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	for _, evictable := range []bool{false, true} {
		d.o.Dir.MakeRoom = func(size int64) {
			if evictable && size > d.o.Dir.Room() {
				if err := d.o.Dir.Delete(old.Digest); err != nil {
					t.Fatal(err)
				}
			}
		}
		err := d.install(t.Context(), &executor.Program{Packages: []executor.Package{{Blob: jobs.Blob{Size: 10}}}})
		if (err == nil) != evictable {
			t.Errorf("evictable: %v, error: %v", evictable, err)
		}
	}
}
