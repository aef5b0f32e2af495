package manifest

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestOpenIndexFindsEveryFile(t *testing.T) {
	packed, err := buildIn(t, smallProject(t), filesAndShared).Pack()
	require(t, err)
	encoded, list, _ := indexOf(t, packed)
	x, err := OpenIndex(encoded, list)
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

func TestRangesTellFilesWithEqualHashesApart(t *testing.T) {
	packed, err := buildIn(t, smallProject(t), filesAndShared).Pack()
	require(t, err)
	_, _, x := indexOf(t, packed)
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

func TestFilePositionsKeepEachDigestOnce(t *testing.T) {
	const distinct = 1000
	digest := func(n int) jobs.Digest { return jobs.DigestOf(fmt.Append(nil, n)) }
	var p filePositions
	var files []File
	for n := range 2 * distinct {
		if position, found := p.find(files, digest(n%distinct)); found != (n >= distinct) || found && position != n-distinct {
			t.Fatalf("file %d: position %d, %t", n, position, found)
		}
		files = p.add(files, File{Blob: jobs.Blob{Digest: digest(n % distinct)}})
	}
	if len(files) != distinct {
		t.Errorf("%d files, want %d", len(files), distinct)
	}
}
