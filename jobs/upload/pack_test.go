package upload_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
	"idlegrid/jobs/upload/uploadtest"
)

func writeRandom(t testing.TB, dir, name string, seed, size int) {
	t.Helper()
	data := make([]byte, size)
	_, err := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(data)
	require(t, err)
	require(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
}

// indexOf reads a build's input list and index as an agent does.
func indexOf(t testing.TB, b *upload.Build) (encoded []byte, list []manifest.Input, index *manifest.Index) {
	t.Helper()
	data, err := b.ReadBlob(b.Manifest.Inputs)
	require(t, err)
	list, err = manifest.DecodeInputs(data)
	require(t, err)
	encoded, err = b.ReadBlob(list[slices.IndexFunc(list, func(in manifest.Input) bool { return in.Role == manifest.RoleIndex })].Blob)
	require(t, err)
	index, err = manifest.OpenIndex(encoded, list)
	require(t, err)
	return encoded, list, index
}

func buildSmall(dir string) *upload.Build {
	r := uploadtest.AddUnitFiles(uploadtest.Recipe(dir, "*.txt"), "*.csv")
	r.Stdin = "stdin.txt"
	return uploadtest.Build(r)
}

func smallProject(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	for i := range 300 {
		writeRandom(t, dir, fmt.Sprintf("%03d.csv", i), i%290, []int{0, 1, 150_000, 90_000, 150_000}[i%5]) // Some are equal.
	}
	for i, name := range []string{"a.txt", "b.txt", "stdin.txt"} {
		writeRandom(t, dir, name, 1000+i, 10)
	}
	writeRandom(t, dir, "large.csv", 2000, upload.MinPackSize)
	return dir
}

func TestPackedFilesKeepTheirBytesAndIdentity(t *testing.T) {
	dir := smallProject(t)
	plain := buildSmall(dir)
	packed, err := plain.Pack()
	require(t, err)
	_, list, index := indexOf(t, packed)
	if plain.Manifest.IsPacked() || !packed.Manifest.IsPacked() || !slices.Equal(entriesOf(index), plain.Inputs) || len(list) > 30 {
		t.Fatalf("features %v and %v, %d blobs", plain.Manifest.Features, packed.Manifest.Features, len(list))
	}
	if identity, err := manifest.SequenceIdentity(slices.Values(entriesOf(index)), func(manifest.Input) bool { return false }); err != nil || identity != plain.Manifest.Inputs {
		t.Errorf("packing changes the seeds: %v, %v", identity, err)
	}
	stored := map[jobs.Blob][]byte{}
	for _, f := range packed.Files {
		stored[f.Blob], err = packed.ReadBlob(f.Blob)
		if require(t, err); jobs.DigestOf(stored[f.Blob]) != f.Blob.Digest {
			t.Errorf("blob %s has other bytes", f.Blob)
		}
	}
	for _, in := range entriesOf(index) {
		got, ok := stored[in.Blob]
		if r := index.Ranges(in.Blob); r != nil {
			got, ok = stored[r[0].Blob][r[0].Offset:][:r[0].Size], true
		}
		if !ok || jobs.DigestOf(got) != in.Blob.Digest {
			t.Errorf("%s has other bytes", in.Path)
		}
	}
	if _, ok := stored[packed.Manifest.Stdin]; !ok {
		t.Error("the standard input is not a blob")
	}

	writeRandom(t, dir, "002.csv", 3000, 150_000)
	var changedErr error
	for _, f := range packed.Files {
		if _, err := packed.ReadBlob(f.Blob); err != nil {
			changedErr = err
		}
	}
	if changedErr == nil || !strings.Contains(changedErr.Error(), "002.csv changed") {
		t.Errorf("uploading an edited file: %v", changedErr)
	}
}

func TestAChangeAffectsFewPacks(t *testing.T) {
	dir := smallProject(t)
	var before []manifest.Input
	for i, change := range []func(){
		func() {},
		func() { writeRandom(t, dir, "102.csv", 3000, 170_000) },
		func() { writeRandom(t, dir, "000a.csv", 3001, 99_000) },
		func() { require(t, os.Remove(filepath.Join(dir, "153.csv"))) },
	} {
		change()
		packed, err := buildSmall(dir).Pack()
		require(t, err)
		_, list, _ := indexOf(t, packed)
		fresh := slices.DeleteFunc(slices.Clone(list), func(in manifest.Input) bool {
			return in.Role != manifest.RoleData || slices.ContainsFunc(before, func(old manifest.Input) bool { return old.Blob == in.Blob })
		})
		if before = list; i > 0 && len(fresh) != 1 || len(list) < 10 {
			t.Errorf("change %d gives %d new blobs of %d", i, len(fresh), len(list))
		}
	}
}

func TestMoreFilesThanAListHolds(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	for i := range manifest.MaxInputs { // The unit table is one more entry.
		require(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%05d.csv", i)), fmt.Append(nil, i), 0o600))
	}
	r := uploadtest.AddUnitFiles(uploadtest.Recipe(dir, ""), "*.csv")
	r.Job.Features = []string{manifest.FeatureReuse}
	build := uploadtest.Build(r)
	if _, list, index := indexOf(t, build); len(entriesOf(index)) != manifest.MaxInputs+1 || len(list) > 100 {
		t.Errorf("%d files in %d blobs", len(entriesOf(index)), len(list))
	}
	subset, err := build.Subset([]uint64{7}, map[string]bool{"00007.csv": true})
	require(t, err)
	if data, err := subset.ReadBlob(subset.Inputs[1].Blob); subset.Manifest.IsPacked() || string(data) != "7" {
		t.Errorf("a subset has the features %v and the file %q, %v", subset.Manifest.Features, data, err)
	}
	if m := subset.Manifest; uint64(m.Reused) != build.Manifest.Units-1 || m.RerunOf(jobs.JobID{1}, []uint64{0}).Reused != 0 {
		t.Errorf("a subset of one in %d units counts %d as reused, or its retry counts some", build.Manifest.Units, m.Reused)
	}
}

func TestLargeFileIsSplit(t *testing.T) {
	if testing.Short() {
		t.Skip("hashes 2 GiB")
	}
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, "genome"))
	require(t, err)
	_, err = f.WriteAt([]byte("the end"), manifest.MaxFile)
	require(t, err)
	require(t, f.Close())
	build := uploadtest.Build(uploadtest.Recipe(dir, "genome"))
	_, _, index := indexOf(t, build)
	ranges := index.Ranges(build.Inputs[0].Blob)
	if len(ranges) != manifest.MaxFile/manifest.PartSize+1 || ranges[0].Size != manifest.PartSize {
		t.Fatalf("the parts are %v", ranges)
	}
	if last, err := build.ReadBlob(ranges[len(ranges)-1].Blob); string(last) != "the end" {
		t.Errorf("the last part is %q, %v", last, err)
	}
	for _, f := range slices.Concat(build.Files, build.Packed) {
		require(t, f.Unchanged())
	}
}

// The coordinator starts a job before the per-unit blobs have their replicas.
func TestPacksOfPerUnitFilesAreMarked(t *testing.T) {
	packed, err := buildSmall(smallProject(t)).Pack()
	require(t, err)
	_, list, index := indexOf(t, packed)
	for _, in := range entriesOf(index) {
		holder := in.Blob
		if ranges := index.Ranges(in.Blob); ranges != nil {
			holder = ranges[0].Blob
		}
		entry := list[slices.IndexFunc(list, func(e manifest.Input) bool { return e.Blob == holder })]
		if entry.IsPerUnit() != (in.Role == manifest.RolePerUnit) {
			t.Errorf("%s is in %s", in.Path, entry.Path)
		}
	}
}

func TestPackingReportsProgressAndChangedFiles(t *testing.T) {
	dir := smallProject(t)
	build := buildSmall(dir)
	var expected, read atomic.Int64
	build.ForgetPacks()
	build.SetProgress(upload.Progress{OnExpect: func(n int64) { expected.Add(n) }, OnRead: func(n int64) { read.Add(n) }})
	if _, err := build.Pack(); err != nil || read.Load() == 0 || read.Load() != expected.Load() {
		t.Errorf("%d of %d bytes: %v", read.Load(), expected.Load(), err)
	}
	build = buildSmall(dir)
	for _, edit := range []struct {
		name string
		size int
	}{{"002.csv", 150_000}, {"002.csv", 1}, {"002.csv", 200_000}, {"000.csv", 1}} { // The last was empty.
		writeRandom(t, dir, edit.name, 3000, edit.size)
		if _, err := build.Pack(); err == nil || !strings.Contains(err.Error(), edit.name+" changed") {
			t.Errorf("%+v: %v", edit, err)
		}
	}
}

func TestOpenIndexFindsEveryFile(t *testing.T) {
	packed, err := buildSmall(smallProject(t)).Pack()
	require(t, err)
	encoded, list, _ := indexOf(t, packed)
	x, err := manifest.OpenIndex(encoded, list)
	require(t, err)
	for i, in := range packed.Inputs {
		if position, found := x.Find(in.Path); !found || position != i || x.At(i) != in {
			t.Errorf("%s is at %d (%t), and entry %d is %+v", in.Path, position, found, i, x.At(i))
		}
	}
	if _, found := x.Find("000.cs"); found || x.Len() != len(packed.Inputs) || x.Ranges(jobs.Blob{Digest: jobs.Digest{1}}) != nil {
		t.Error("the index has a file that the job lacks")
	}
}

func require(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func entriesOf(x *manifest.Index) (inputs []manifest.Input) {
	for i := range x.Len() {
		inputs = append(inputs, x.At(i))
	}
	return inputs
}
