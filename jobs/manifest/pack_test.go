package manifest

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/yamlfile"
	gridv1 "idlegrid/proto/grid/v1"
)

func require(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeRandom(t testing.TB, dir, name string, seed, size int) {
	t.Helper()
	data := make([]byte, size)
	_, err := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(data)
	require(t, err)
	require(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
}

func buildIn(t testing.TB, dir, keys string) *Build {
	t.Helper()
	spec, err := Options{}.Read(strings.NewReader("name: j\ncommand: [env]\nplatforms: [linux-64]\n"+keys), "job.yaml", dir)
	require(t, err)
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	require(t, err)
	return build
}

// indexOf reads a build's input list and index as an agent does.
func indexOf(t testing.TB, b *Build) (encoded []byte, list []Input, index *Index) {
	t.Helper()
	data, err := b.ReadBlob(b.Manifest.Inputs)
	require(t, err)
	list, err = DecodeInputs(data)
	require(t, err)
	encoded, err = b.ReadBlob(list[slices.IndexFunc(list, func(in Input) bool { return in.Role == RoleIndex })].Blob)
	require(t, err)
	index, err = DecodeIndex(encoded, list)
	require(t, err)
	return encoded, list, index
}

const filesAndShared = "units: {files: '*.csv'}\ninputs: '*.txt'\nstdin: stdin.txt"

func smallProject(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	for i := range 300 {
		writeRandom(t, dir, fmt.Sprintf("%03d.csv", i), i%290, []int{0, 1, 150_000, 90_000, 150_000}[i%5]) // Some are equal.
	}
	for i, name := range []string{"a.txt", "b.txt", "stdin.txt"} {
		writeRandom(t, dir, name, 1000+i, 10)
	}
	writeRandom(t, dir, "large.csv", 2000, minPackSize)
	return dir
}

func TestPackedFilesKeepTheirBytesAndIdentity(t *testing.T) {
	dir := smallProject(t)
	plain := buildIn(t, dir, filesAndShared)
	packed, err := plain.Pack()
	require(t, err)
	_, list, index := indexOf(t, packed)
	if plain.Manifest.IsPacked() || !packed.Manifest.IsPacked() || !slices.Equal(index.Inputs, plain.Inputs) || len(list) > 30 {
		t.Fatalf("features %v and %v, %d blobs", plain.Manifest.Features, packed.Manifest.Features, len(list))
	}
	if identity, err := SequenceIdentity(slices.Values(index.Inputs), func(Input) bool { return false }); err != nil || identity != plain.Manifest.Inputs {
		t.Errorf("packing changes the seeds: %v, %v", identity, err)
	}
	stored := map[jobs.Blob][]byte{}
	for _, f := range packed.Files {
		stored[f.Blob], err = packed.ReadBlob(f.Blob)
		if require(t, err); jobs.DigestOf(stored[f.Blob]) != f.Blob.Digest {
			t.Errorf("blob %s has other bytes", f.Blob)
		}
	}
	for _, in := range index.Inputs {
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
	var before []Input
	for i, change := range []func(){
		func() {},
		func() { writeRandom(t, dir, "102.csv", 3000, 170_000) },
		func() { writeRandom(t, dir, "000a.csv", 3001, 99_000) },
		func() { require(t, os.Remove(filepath.Join(dir, "153.csv"))) },
	} {
		change()
		packed, err := buildIn(t, dir, filesAndShared).Pack()
		require(t, err)
		_, list, _ := indexOf(t, packed)
		fresh := slices.DeleteFunc(slices.Clone(list), func(in Input) bool {
			return in.Role != RoleData || slices.ContainsFunc(before, func(old Input) bool { return old.Blob == in.Blob })
		})
		if before = list; i > 0 && len(fresh) != 1 || len(list) < 10 {
			t.Errorf("change %d gives %d new blobs of %d", i, len(fresh), len(list))
		}
	}
}

func TestMoreFilesThanAListHolds(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	for i := range MaxInputs { // The unit table is one more entry.
		require(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%05d.csv", i)), fmt.Append(nil, i), 0o600))
	}
	build := buildIn(t, dir, "reuse: true\nunits: {files: '*.csv'}")
	if _, list, index := indexOf(t, build); len(index.Inputs) != MaxInputs+1 || len(list) > 100 {
		t.Errorf("%d files in %d blobs", len(index.Inputs), len(list))
	}
	subset, err := build.Subset([]uint64{7}, map[string]bool{"00007.csv": true})
	require(t, err)
	if data, err := subset.ReadBlob(subset.Inputs[1].Blob); subset.Manifest.IsPacked() || string(data) != "7" {
		t.Errorf("a subset has the features %v and the file %q, %v", subset.Manifest.Features, data, err)
	}
}

func TestFileLimits(t *testing.T) {
	names := func(n int) map[string]bool {
		all := make(map[string]bool, n)
		for i := range n {
			all[string(rune(0x10000+i))] = true
		}
		return all
	}
	shared := map[string]string{}
	for name := range names(MaxSharedFiles) {
		shared[name] = ""
	}
	body, _ := yamlfile.Parse([]byte("a: b"), "a job.yaml")
	l, field := &loader{Reader: &yamlfile.Reader{}, shared: shared, perUnit: names(MaxFiles - MaxSharedFiles)}, yamlfile.Field{Node: body}
	atLimit := l.withinFileLimit(field)
	l.perUnit["x"] = true
	tooMany := !l.withinFileLimit(field)
	l.perUnit, l.shared["x"] = nil, ""
	if !atLimit || !tooMany || l.withinFileLimit(field) || l.Problems[0].Hint == "" || l.Problems[1].Hint == "" {
		t.Errorf("at the limit: %t; problems: %v", atLimit, l.Problems)
	}
}

func TestLargeFileIsSplit(t *testing.T) {
	if testing.Short() {
		t.Skip("hashes 2 GiB")
	}
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, "genome"))
	require(t, err)
	_, err = f.WriteAt([]byte("the end"), MaxFile)
	require(t, err)
	require(t, f.Close())
	build := buildIn(t, dir, "units: 1\ninputs: genome")
	_, _, index := indexOf(t, build)
	ranges := index.Ranges(build.Inputs[0].Blob)
	if len(ranges) != MaxFile/splitSize+1 || ranges[0].Size != splitSize {
		t.Fatalf("the parts are %v", ranges)
	}
	if last, err := build.ReadBlob(ranges[len(ranges)-1].Blob); string(last) != "the end" {
		t.Errorf("the last part is %q, %v", last, err)
	}
	for _, f := range slices.Concat(build.Files, build.Packed) {
		require(t, f.Unchanged())
	}
}

func TestIndexNamesOnlyTheJobsOwnBytes(t *testing.T) {
	blob := func(text string) jobs.Blob {
		return jobs.Blob{Digest: jobs.DigestOf([]byte(text)), Size: int64(len(text))}
	}
	list := []Input{{Blob: blob("abc"), Role: RoleData}, {Blob: blob("de"), Role: RoleData}}
	for name, c := range map[string]struct {
		in     Input
		parts  []uint32
		offset uint32
		valid  bool
	}{
		"a listed blob":         {in: Input{Blob: blob("de")}, valid: true},
		"a range":               {in: Input{Blob: blob("bc")}, parts: []uint32{0}, offset: 1, valid: true},
		"two parts":             {in: Input{Blob: blob("abcde")}, parts: []uint32{0, 1}, valid: true},
		"another job's blob":    {in: Input{Blob: blob("secret")}},
		"beyond the blob":       {in: Input{Blob: blob("bc")}, parts: []uint32{0}, offset: 2},
		"no such part":          {in: Input{Blob: blob("a")}, parts: []uint32{2}},
		"parts of another size": {in: Input{Blob: blob("abcd")}, parts: []uint32{0, 1}},
		"a packed package":      {in: Input{Blob: blob("a"), Role: RolePackage}, parts: []uint32{0}},
	} {
		c.in.Path = "file"
		entry := c.in.toProto()
		entry.Parts, entry.Offset = c.parts, c.offset
		encoded, err := appendEntry(nil, entry)
		require(t, err)
		if _, err := DecodeIndex(encoded, list); (err == nil) != c.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAFileIsNotAlsoAFolder(t *testing.T) {
	for paths, valid := range map[string]bool{"a a.txt a/b": false, "a a.txt ab/c": true, "a/b a/b-c a/b/c": false, "a a- a-/b": false} {
		var inputs []Input
		for path := range strings.FieldsSeq(paths) {
			inputs = append(inputs, Input{Path: path, Blob: jobs.Blob{Digest: jobs.Digest{1}}})
		}
		if err := checkEntries(inputs); (err == nil) != valid {
			t.Errorf("%s: %v", paths, err)
		}
	}
}

func FuzzDecodeIndex(f *testing.F) {
	data := jobs.Blob{Digest: jobs.Digest{1}, Size: 10}
	seed, err := appendEntry(nil, &gridv1.Input{Path: "a", Blob: blobToProto(jobs.Blob{Digest: jobs.Digest{2}, Size: 3}), Parts: []uint32{0}, Offset: 7})
	require(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		index, err := DecodeIndex(encoded, []Input{{Blob: data, Role: RoleData}})
		if err != nil {
			return
		}
		for _, in := range index.Inputs {
			ranges := index.Ranges(in.Blob)
			if ranges == nil && in.Blob != data {
				t.Errorf("%s is nowhere", in.Path)
			}
			for _, r := range ranges {
				if n, _ := io.Copy(io.Discard, io.NewSectionReader(bytes.NewReader(make([]byte, data.Size)), r.Offset, r.Size)); r.Blob != data || n != r.Size {
					t.Errorf("%s has the range %+v", in.Path, r)
				}
			}
		}
	})
}

// The coordinator starts a job before the per-unit blobs have their replicas.
func TestPacksOfPerUnitFilesAreMarked(t *testing.T) {
	packed, err := buildIn(t, smallProject(t), filesAndShared).Pack()
	require(t, err)
	_, list, index := indexOf(t, packed)
	for _, in := range index.Inputs {
		holder := in.Blob
		if ranges := index.Ranges(in.Blob); ranges != nil {
			holder = ranges[0].Blob
		}
		entry := list[slices.IndexFunc(list, func(e Input) bool { return e.Blob == holder })]
		if entry.IsPerUnit() != (in.Role == RolePerUnit) {
			t.Errorf("%s is in %s", in.Path, entry.Path)
		}
	}
}

func TestPackingReportsProgressAndChangedFiles(t *testing.T) {
	dir := smallProject(t)
	build := buildIn(t, dir, filesAndShared)
	var expected, read atomic.Int64
	build.packs = nil // All predictions were wrong.
	build.progress = Progress{OnExpect: func(n int64) { expected.Add(n) }, OnRead: func(n int64) { read.Add(n) }}
	if _, err := build.Pack(); err != nil || read.Load() == 0 || read.Load() != expected.Load() {
		t.Errorf("%d of %d bytes: %v", read.Load(), expected.Load(), err)
	}
	build = buildIn(t, dir, filesAndShared)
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
