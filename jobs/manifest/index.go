package manifest

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MaxIndex bounds an encoded Index, in bytes.
	MaxIndex = 256 << 20
	// maxIndexEntries leaves room for packages and the unit table.
	maxIndexEntries = MaxFiles + MaxInputs
	// maxParts bounds the blobs of a split file.
	maxParts = MaxSplitFile / splitSize
	// listField is the number of InputList.inputs. An index is encoded entry by entry, because it may have a million.
	listField protowire.Number = 1
)

// IsPacked reports whether the job's files are listed in an Index.
func (m *Manifest) IsPacked() bool { return slices.Contains(m.Features, featurePacked) }

// Range is a part of a stored blob.
type Range struct {
	Blob         jobs.Blob
	Offset, Size int64
}

// Index lists the files of a job whose input list names only the blobs that hold them. Small files share a blob, and a large
// file has several. Peers that only store the job never read its index.
type Index struct {
	Inputs []Input // sorted by path

	data   []jobs.Blob // the input list's entries with RoleData
	packed []placement // sorted by the digest of the input
	split  map[jobs.Blob][]Range
}

// placement says where a small file is. It is compact, because every agent that runs a job holds one for each file.
type placement struct{ input, data, offset uint32 }

// Ranges returns the parts of a file, or nil if it is stored as a blob of its own.
func (x *Index) Ranges(file jobs.Blob) []Range {
	i, found := slices.BinarySearchFunc(x.packed, file, func(p placement, b jobs.Blob) int {
		return bytes.Compare(x.Inputs[p.input].Blob.Digest[:], b.Digest[:])
	})
	if !found {
		return x.split[file]
	}
	p := x.packed[i]
	return []Range{{Blob: x.data[p.data], Offset: int64(p.offset), Size: x.Inputs[p.input].Blob.Size}}
}

// DecodeIndex reads the index of a job with the given input list.
//
// Only the list proves that the submitter had a blob. An entry must therefore be in the list, or lie in blobs that are, and
// a reader must check such an entry's digest against those bytes. Otherwise a digest would give access to another job's file.
func DecodeIndex(encoded []byte, list []Input) (*Index, error) {
	x := &Index{split: map[jobs.Blob][]Range{}}
	listed := map[jobs.Blob]bool{}
	for _, in := range list {
		if listed[in.Blob] = true; in.Role == RoleData {
			x.data = append(x.data, in.Blob)
		}
	}
	entries := 0
	if err := eachEntry(encoded, func([]byte) error { entries++; return nil }); err != nil {
		return nil, err
	}
	if entries > maxIndexEntries {
		return nil, jobs.Errorf(jobs.Invalid, "index of %d inputs, at most %d are allowed", entries, maxIndexEntries)
	}
	x.Inputs, x.packed = make([]Input, 0, entries), make([]placement, 0, entries)
	var p gridv1.Input
	if err := eachEntry(encoded, func(entry []byte) error {
		if err := proto.Unmarshal(entry, &p); err != nil {
			return jobs.Errorf(jobs.Invalid, "decode the index of inputs: %w", err)
		}
		in, err := inputFromProto(&p)
		if err != nil {
			return err
		}
		if x.Inputs = append(x.Inputs, in); len(p.GetParts()) == 0 && listed[in.Blob] || in.IsUserFile() && x.place(in.Blob, &p) {
			return nil
		}
		return jobs.Errorf(jobs.Invalid, "input %q: its bytes are not in the job's blobs", yamlfile.Clip(in.Path))
	}); err != nil {
		return nil, err
	}
	slices.SortFunc(x.packed, func(a, b placement) int {
		return bytes.Compare(x.Inputs[a.input].Blob.Digest[:], x.Inputs[b.input].Blob.Digest[:])
	})
	return x, checkEntries(x.Inputs)
}

func eachEntry(encoded []byte, visit func([]byte) error) error {
	for len(encoded) > 0 {
		field, typ, tagSize := protowire.ConsumeTag(encoded)
		if tagSize < 0 || field != listField || typ != protowire.BytesType {
			return jobs.Errorf(jobs.Invalid, "decode the index of inputs: expected an entry")
		}
		entry, size := protowire.ConsumeBytes(encoded[tagSize:])
		if size < 0 {
			return jobs.Errorf(jobs.Invalid, "decode the index of inputs: %w", protowire.ParseError(size))
		}
		if err := visit(entry); err != nil {
			return err
		}
		encoded = encoded[tagSize+size:]
	}
	return nil
}

// place records where the last input is, and reports whether that place exists.
func (x *Index) place(file jobs.Blob, p *gridv1.Input) bool {
	parts := p.GetParts()
	if len(parts) == 0 || len(parts) > maxParts || int(slices.Max(parts)) >= len(x.data) || file.Size < 0 {
		return false
	}
	if len(parts) == 1 {
		x.packed = append(x.packed, placement{input: uint32(len(x.Inputs) - 1), data: parts[0], offset: p.GetOffset()})
		return file.Size <= x.data[parts[0]].Size-int64(p.GetOffset())
	}
	var ranges []Range
	var size int64
	for _, part := range parts {
		ranges, size = append(ranges, Range{Blob: x.data[part], Size: x.data[part].Size}), size+x.data[part].Size
	}
	x.split[file] = ranges
	return p.GetOffset() == 0 && size == file.Size && size <= MaxSplitFile
}

func appendEntry(encoded []byte, entry *gridv1.Input) ([]byte, error) {
	encoded = protowire.AppendVarint(protowire.AppendTag(encoded, listField, protowire.BytesType), uint64(proto.Size(entry)))
	encoded, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(encoded, entry)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "encode input %q: %w", yamlfile.Clip(entry.GetPath()), err)
	}
	return encoded, nil
}

// ListIdentity returns the value of Manifest.Inputs from which the seeds of a job with these sorted inputs derive, leaving out the
// ignored ones. It is the blob of their plain list, so packing changes no seed. The size of a list that is too long is capped.
func ListIdentity(inputs []Input, ignored func(Input) bool) (list jobs.Blob, err error) {
	hash := sha256.New()
	var entry []byte
	for _, in := range inputs {
		if ignored(in) {
			continue
		}
		in.CompanionOf = ""
		if entry, err = appendEntry(entry[:0], in.toProto()); err != nil {
			return jobs.Blob{}, err
		}
		hash.Write(entry)
		list.Size += int64(len(entry))
	}
	if list.Size == 0 {
		return jobs.Blob{}, nil
	}
	return jobs.Blob{Digest: jobs.Digest(hash.Sum(nil)), Size: min(list.Size, MaxInputList)}, nil
}
