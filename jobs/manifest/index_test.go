package manifest

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestRangesTellFilesWithEqualHashesApart(t *testing.T) {
	data := Input{Blob: jobs.Blob{Digest: jobs.Digest{9}, Size: 30}, Role: RoleData}
	var inputs []Input
	for i := range byte(3) {
		inputs = append(inputs, Input{Path: fmt.Sprint(i), Blob: jobs.Blob{Digest: jobs.Digest{1, i}, Size: 10}})
	}
	encoded, err := EncodeIndex(inputs, func(file jobs.Digest) Location { return Location{Count: 1, Offset: 10 * uint32(file[1])} })
	require(t, err)
	x, err := OpenIndex(encoded, []Input{data})
	require(t, err)
	file := x.At(int(x.placed[len(x.placed)-1].entry)).Blob
	want := x.Ranges(file)
	for i := range x.placed {
		x.placed[i].hash = x.hash(file)
	}
	if got := x.Ranges(file); want == nil || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEncodedPathAgreesWithTheDecoder(t *testing.T) {
	var entry []byte
	for _, path := range []string{"first", "last"} {
		entry = protowire.AppendString(protowire.AppendTag(entry, pathField, protowire.BytesType), path)
		entry = protowire.AppendVarint(protowire.AppendTag(entry, pathField, protowire.VarintType), 7) // an unknown field
	}
	in, _, err := decodeEntry(entry)
	if require(t, err); string(encodedPath(entry)) != in.Path {
		t.Errorf("got %q, want %q", encodedPath(entry), in.Path)
	}
}

func FuzzEncodedInputAgreesWithTheDecoder(f *testing.F) {
	if fields := (&gridv1.Input{}).ProtoReflect().Descriptor().Fields().Len(); fields != 8 {
		f.Fatalf("an Input has %d fields: add the new ones to encodedInput and here", fields)
	}
	all := Input{Path: "a", Blob: jobs.Blob{Digest: jobs.Digest{1}, Size: 3}, Role: RolePerUnit, Executable: true, Imported: true, CompanionOf: "b"}.toProto()
	all.Parts, all.Offset = []uint32{1, 2}, 7
	first, err := marshal(all)
	require(f, err)
	second, err := marshal(&gridv1.Input{Path: "c", Blob: &gridv1.Blob{Size: 9}})
	require(f, err)
	f.Add(first)
	f.Add(slices.Concat(first, second, protowire.AppendFixed32(protowire.AppendTag(nil, roleField, protowire.Fixed32Type), 5)))
	f.Fuzz(func(t *testing.T, entry []byte) {
		if want, _, err := decodeEntry(entry); err == nil && encodedInput(entry) != want {
			t.Errorf("got %+v, want %+v", encodedInput(entry), want)
		}
	})
}

func TestOpenTableKeepsGroupsEncoded(t *testing.T) {
	want := &Table{
		Columns: []Column{{Name: "d", Values: []string{"a", "b", "c"}}}, Inputs: []string{"${d}"},
		Groups: map[string][]string{"a": {"a/1", "a/2"}, "b": nil},
	}
	encoded, err := want.Encode()
	require(t, err)
	got, err := OpenTable(encoded)
	require(t, err)
	for unit := range want.Units() {
		if v := want.Values(0, unit); !reflect.DeepEqual(got.Files("${d}", v), want.Files("${d}", v)) {
			t.Errorf("unit %d has the files %q", unit, got.Files("${d}", v))
		}
	}
	if again, err := got.Encode(); err != nil || got.Groups != nil || !bytes.Equal(again, encoded) {
		t.Errorf("encoding the table again changes it: %v", err)
	}
	for _, damaged := range [][]byte{encoded[:len(encoded)-1], bytes.Replace(encoded, []byte("a/2"), []byte("a/\xff"), 1)} {
		if _, err := OpenTable(damaged); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("%q: got %v", damaged, err)
		}
	}
}

// FuzzDecodeTable: every unit of a table that decodes has a value in each column.
func FuzzDecodeTable(f *testing.F) {
	seed, err := (&Table{Product: true, Columns: []Column{{"a", []string{"1", "2"}}}, Inputs: []string{"${a}"}}).Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		if table, err := OpenTable(data); err == nil && table.Check(&Manifest{}) == nil && len(table.Row(table.Units()-1)) != len(table.Columns) {
			t.Errorf("the last unit of %v lacks values", table)
		}
	})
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
		if _, err := OpenIndex(encoded, list); (err == nil) != c.valid {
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
	seed, err := appendEntry(nil, &gridv1.Input{Path: "a", Blob: record.BlobToProto(jobs.Blob{Digest: jobs.Digest{2}, Size: 3}), Parts: []uint32{0}, Offset: 7})
	require(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		index, err := OpenIndex(encoded, []Input{{Blob: data, Role: RoleData}})
		if err != nil {
			return
		}
		for i := range index.Len() {
			in := index.At(i)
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

func require(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
