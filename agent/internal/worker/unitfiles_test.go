package worker

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"testing"

	"idlegrid/agent/internal/workertest"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload/uploadtest"
)

// rangeHolder is another agent that has a job's packs. Its first attempt at each range has wrong bytes, and one too many.
type rangeHolder struct {
	Blobs
	files map[jobs.Digest][]byte
}

func (h rangeHolder) CopyRange(_ context.Context, _ jobs.JobID, r blobs.Range, _ func() []peer.Member, restart func() (io.Writer, error)) (bool, error) {
	for _, data := range [][]byte{make([]byte, r.Content.Size+1), h.files[r.Within][r.Offset:][:r.Content.Size]} {
		w, err := restart()
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			return true, err
		}
	}
	return true, nil
}

const packedFiles = 200

func packedContent(name string) []byte { return []byte("content of " + filepath.Base(name)) }

// packedJob returns a native job with one unit that has many packed files, and the job's blobs.
func packedJob(a *workertest.Agent, dir string) (*manifest.Manifest, map[jobs.Digest][]byte) {
	a.Must(os.Mkdir(filepath.Join(dir, "site"), 0o700))
	for i := range packedFiles {
		name := filepath.Join(dir, "site", fmt.Sprintf("%03d.csv", i))
		a.Must(os.WriteFile(name, packedContent(name), 0o600))
	}
	r := uploadtest.AddUnitFiles(uploadtest.Recipe(dir, ""), "site/*")
	r.Table.Columns[0].Values, r.Table.Groups = []string{"site"}, map[string][]string{"site": r.UnitInputs}
	r.Job.Units, r.Job.Platforms = 1, []string{jobs.Platform()}
	build, err := uploadtest.Build(r).Pack()
	a.Must(err)
	files := map[jobs.Digest][]byte{}
	for _, f := range build.Files {
		files[f.Blob.Digest], err = build.ReadBlob(f.Blob)
		a.Must(err)
	}
	return build.Manifest, files
}

func TestPackedFilesReachTheExecutor(t *testing.T) {
	for name, test := range map[string]struct {
		isLocal, isDamaged, isWasm bool
		scratchFiles               int
	}{
		"from a local pack":     {true, false, false, 0},
		"from a damaged pack":   {true, true, false, 1},
		"from another agent":    {false, false, false, 1},
		"for WebAssembly units": {false, false, true, packedFiles},
	} {
		t.Run(name, func(t *testing.T) {
			a, scratch := workertest.New(t), t.TempDir()
			m, files := packedJob(a, t.TempDir())
			job := records.Job{ID: jobs.JobID{1}, Manifest: m}
			fetch := func(_ context.Context, b jobs.Blob) (string, error) {
				return a.Dir.Path(a.Put(job.ID, files[b.Digest]).Digest)
			}
			plan, err := stage.OpenPlan(t.Context(), m, fetch)
			a.Must(err)
			staged, err := stage.Load(t.Context(), nil, plan, fetch)
			a.Must(err)
			for d, data := range files {
				if !test.isLocal || a.Dir.Has(d) {
					continue
				}
				path, err := fetch(t.Context(), jobs.Blob{Digest: d})
				if a.Must(err); test.isDamaged {
					a.Must(os.WriteFile(path, append(bytes.Clone(data[:len(data)-1]), 0), 0o600))
				}
			}
			if test.isWasm {
				job.Manifest = &manifest.Manifest{Runtime: manifest.RuntimeWasm}
			}
			w := &Worker{log: a.Log, o: Options{
				Storage: Storage{Dir: a.Dir, Blobs: rangeHolder{files: files}, Scratch: scratch}, Hooks: Hooks{Moved: func(records.Job, int64, int64) {}},
			}}
			u, release, err := w.stageUnit(t.Context(), job, &loadedProgram{Job: staged}, 0)
			if a.Must(err); len(u.Inputs) != packedFiles {
				t.Fatalf("the unit has %d files", len(u.Inputs))
			}
			for _, f := range u.Inputs {
				data, err := os.ReadFile(f.Source)
				a.Must(err)
				if isInPack := filepath.Dir(f.Source) != scratch; isInPack != (test.scratchFiles == 0) {
					t.Fatalf("%s is in %s", f.Path, f.Source)
				}
				extent, hasExtent := u.Extents[f.Digest]
				if hasExtent {
					data = data[extent.Offset:][:extent.Size]
				}
				if hasExtent == test.isWasm || !bytes.Equal(data, packedContent(f.Path)) || hasExtent && extent.CRC32C != crc32.Checksum(data, castagnoli) {
					t.Fatalf("%s has %q in %+v", f.Path, data, extent)
				}
				if info, err := os.Stat(f.Source); err != nil || !info.ModTime().Equal(blobs.FileTime()) {
					t.Fatalf("%s: %v, %v", f.Path, info, err)
				}
			}
			expectFiles := func(want int) {
				t.Helper()
				if entries, err := os.ReadDir(scratch); err != nil || len(entries) != want {
					t.Errorf("%d temporary files, expected %d: %v", len(entries), want, err)
				}
			}
			expectFiles(test.scratchFiles)
			release()
			expectFiles(0)
		})
	}
}
