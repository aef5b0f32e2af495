package manifest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"iter"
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
	// PartSize is the size of the parts of a file that is larger than MaxFile.
	PartSize = 128 << 20
	// maxIndexEntries leaves room for packages and the unit table.
	maxIndexEntries = MaxFiles + MaxInputs
	// maxParts bounds the blobs of a split file.
	maxParts = MaxSplitFile / PartSize
	// listField is the number of InputList.inputs. An index is encoded entry by entry, because it may have a million.
	listField protowire.Number = 1
)

// The field numbers of the messages Input and Blob.
const (
	pathField        protowire.Number = 1
	blobField        protowire.Number = 2
	roleField        protowire.Number = 3
	executableField  protowire.Number = 4
	importedField    protowire.Number = 5
	companionOfField protowire.Number = 8
	digestField      protowire.Number = 1
	sizeField        protowire.Number = 2
)

// IsPacked reports whether the job's files are listed in an Index.
func (m *Manifest) IsPacked() bool { return slices.Contains(m.Features, FeaturePacked) }

// Range is a part of a stored blob.
type Range struct {
	Blob         jobs.Blob
	Offset, Size int64
}

// Index lists the files of a job whose input list names only the blobs that hold them. Small files share a blob, and a large
// file has several. Peers that only store the job never read its index.
//
// The entries stay encoded, because every agent that runs a job holds its index.
type Index struct {
	encoded []byte
	starts  []uint32    // of the entries in encoded
	data    []jobs.Blob // the input list's entries with RoleData
	placed  []placement // sorted by hash
	seed    maphash.Seed
}

// placement leads from the hash of a packed or split file's digest to its entry.
type placement struct{ hash, entry uint32 }

func (x *Index) hash(file jobs.Blob) uint32 { return uint32(maphash.Comparable(x.seed, file.Digest)) }

// Len returns the number of entries.
func (x *Index) Len() int { return len(x.starts) }

// At returns the entry at a position in the order of the paths.
func (x *Index) At(i int) Input { return encodedInput(x.entryAt(x.starts[i])) }

// Find returns the position of the entry with a path.
func (x *Index) Find(path string) (position int, found bool) {
	wanted := []byte(path)
	return slices.BinarySearchFunc(x.starts, wanted, func(start uint32, wanted []byte) int {
		return bytes.Compare(encodedPath(x.entryAt(start)), wanted)
	})
}

// Ranges returns the parts of a file, or nil if it is stored as a blob of its own.
func (x *Index) Ranges(file jobs.Blob) []Range {
	if len(x.placed) == 0 {
		return nil
	}
	hash := x.hash(file)
	i, _ := slices.BinarySearchFunc(x.placed, hash, func(p placement, hash uint32) int { return cmp.Compare(p.hash, hash) })
	for ; i < len(x.placed) && x.placed[i].hash == hash; i++ {
		if in, p := x.decodeAgain(int(x.placed[i].entry)); in.Blob.Digest == file.Digest {
			return x.rangesOf(in.Blob, p)
		}
	}
	return nil
}

// OpenIndex reads the index of a job with the given input list. It keeps encoded, which must not change afterwards.
//
// Only the list proves that the submitter had a blob. An entry must therefore be in the list, or lie in blobs that are, and
// a reader must check such an entry's digest against those bytes. Otherwise a digest would give access to another job's file.
func OpenIndex(encoded []byte, list []Input) (*Index, error) {
	if len(encoded) > MaxIndex {
		return nil, jobs.Errorf(jobs.Invalid, "index of %d bytes, at most %d are allowed", len(encoded), MaxIndex)
	}
	x := &Index{encoded: encoded, seed: maphash.MakeSeed()}
	listed := map[jobs.Blob]bool{}
	for _, in := range list {
		if listed[in.Blob] = true; in.Role == RoleData {
			x.data = append(x.data, in.Blob)
		}
	}
	entries := 0
	if err := eachEntry(encoded, func(uint32) error { entries++; return nil }); err != nil {
		return nil, err
	}
	if entries > maxIndexEntries {
		return nil, jobs.Errorf(jobs.Invalid, "index of %d inputs, at most %d are allowed", entries, maxIndexEntries)
	}
	x.starts, x.placed = make([]uint32, 0, entries), make([]placement, 0, entries)
	var checker entryChecker
	if err := eachEntry(encoded, func(start uint32) error {
		in, p, err := decodeEntry(x.entryAt(start))
		switch {
		case err != nil:
			return err
		case len(p.GetParts()) == 0 && listed[in.Blob]:
		case in.IsUserFile() && x.rangesOf(in.Blob, p) != nil:
			x.placed = append(x.placed, placement{hash: x.hash(in.Blob), entry: uint32(len(x.starts))})
		default:
			return jobs.Errorf(jobs.Invalid, "input %q: its bytes are not in the job's blobs", yamlfile.Clip(in.Path))
		}
		x.starts = append(x.starts, start)
		return checker.check(in)
	}); err != nil {
		return nil, err
	}
	slices.SortFunc(x.placed, func(a, b placement) int { return cmp.Compare(a.hash, b.hash) })
	return x, nil
}

// eachEntry visits the position of each entry's length.
func eachEntry(encoded []byte, visit func(start uint32) error) error {
	for at := 0; at < len(encoded); {
		field, typ, tagSize := protowire.ConsumeTag(encoded[at:])
		if tagSize < 0 || field != listField || typ != protowire.BytesType {
			return jobs.Errorf(jobs.Invalid, "decode the index of inputs: expected an entry")
		}
		_, size := protowire.ConsumeBytes(encoded[at+tagSize:])
		if size < 0 {
			return jobs.Errorf(jobs.Invalid, "decode the index of inputs: %w", protowire.ParseError(size))
		}
		if err := visit(uint32(at + tagSize)); err != nil {
			return err
		}
		at += tagSize + size
	}
	return nil
}

func (x *Index) entryAt(start uint32) []byte {
	entry, _ := protowire.ConsumeBytes(x.encoded[start:])
	return entry
}

func decodeEntry(entry []byte) (Input, *gridv1.Input, error) {
	var p gridv1.Input
	if err := proto.Unmarshal(entry, &p); err != nil {
		return Input{}, nil, jobs.Errorf(jobs.Invalid, "decode the index of inputs: %w", err)
	}
	in, err := inputFromProto(&p)
	return in, &p, err
}

// decodeAgain decodes an entry that OpenIndex has accepted.
func (x *Index) decodeAgain(i int) (Input, *gridv1.Input) {
	in, p, err := decodeEntry(x.entryAt(x.starts[i]))
	if err != nil {
		panic(fmt.Sprintf("the bytes given to OpenIndex have changed: %v", err))
	}
	return in, p
}

// field is a field of a valid message: a number or bytes, depending on the type in its tag.
type field struct {
	tag    uint64
	number uint64
	bytes  []byte
}

func (f field) is(number protowire.Number, typ protowire.Type) bool {
	return f.tag == protowire.EncodeTag(number, typ)
}

// fieldsOf yields the fields of a valid message without allocating.
func fieldsOf(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for rest := message; len(rest) > 0; {
			number, typ, size := protowire.ConsumeTag(rest)
			f, value := field{tag: protowire.EncodeTag(number, typ)}, rest[size:]
			switch typ {
			case protowire.VarintType:
				f.number, size = protowire.ConsumeVarint(value)
			case protowire.BytesType:
				f.bytes, size = protowire.ConsumeBytes(value)
			default:
				size = protowire.ConsumeFieldValue(number, typ, value)
			}
			if rest = value[size:]; !yield(f) {
				return
			}
		}
	}
}

// encodedPath returns the path of a valid entry without allocating. As in proto.Unmarshal, the last of several values counts.
func encodedPath(entry []byte) (path []byte) {
	for f := range fieldsOf(entry) {
		if f.is(pathField, protowire.BytesType) {
			path = f.bytes
		}
	}
	return path
}

// encodedInput is decodeEntry for a valid entry. It allocates only the strings, because a plan visits each entry several times.
func encodedInput(entry []byte) (in Input) {
	for f := range fieldsOf(entry) {
		switch {
		case f.is(pathField, protowire.BytesType):
			in.Path = string(f.bytes)
		case f.is(blobField, protowire.BytesType):
			mergeBlob(&in.Blob, f.bytes)
		case f.is(roleField, protowire.VarintType):
			in.Role = Role(f.number)
		case f.is(executableField, protowire.VarintType):
			in.Executable = f.number != 0
		case f.is(importedField, protowire.VarintType):
			in.Imported = f.number != 0
		case f.is(companionOfField, protowire.BytesType):
			in.CompanionOf = string(f.bytes)
		}
	}
	return in
}

func mergeBlob(b *jobs.Blob, message []byte) {
	for f := range fieldsOf(message) {
		switch {
		case f.is(digestField, protowire.BytesType):
			copy(b.Digest[:], f.bytes)
		case f.is(sizeField, protowire.VarintType):
			b.Size = int64(f.number)
		}
	}
}

// rangesOf returns where an entry says that its file is, or nil if that place does not exist.
func (x *Index) rangesOf(file jobs.Blob, p *gridv1.Input) (ranges []Range) {
	parts, offset := p.GetParts(), int64(p.GetOffset())
	if len(parts) == 0 || len(parts) > maxParts || int64(slices.Max(parts)) >= int64(len(x.data)) || file.Size < 0 {
		return nil
	}
	if len(parts) == 1 {
		if file.Size > x.data[parts[0]].Size-offset {
			return nil
		}
		return []Range{{Blob: x.data[parts[0]], Offset: offset, Size: file.Size}}
	}
	var size int64
	for _, part := range parts {
		ranges, size = append(ranges, Range{Blob: x.data[part], Size: x.data[part].Size}), size+x.data[part].Size
	}
	if offset != 0 || size != file.Size || size > MaxSplitFile {
		return nil
	}
	return ranges
}

func appendEntry(encoded []byte, entry *gridv1.Input) ([]byte, error) {
	encoded = protowire.AppendVarint(protowire.AppendTag(encoded, listField, protowire.BytesType), uint64(proto.Size(entry)))
	encoded, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(encoded, entry)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "encode input %q: %w", yamlfile.Clip(entry.GetPath()), err)
	}
	return encoded, nil
}

// SequenceIdentity returns the value of Manifest.Inputs from which the seeds of a job with these sorted inputs derive, leaving out the
// ignored ones. It is the blob of their plain list, so packing changes no seed. The size of a list that is too long is capped.
func SequenceIdentity(inputs iter.Seq[Input], ignored func(Input) bool) (list jobs.Blob, err error) {
	hash := sha256.New()
	var entry []byte
	for in := range inputs {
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

// NeedsIndex reports whether a plain input list cannot describe the inputs within its bounds.
func NeedsIndex(inputs []Input) bool {
	if len(inputs) > MaxInputs {
		return true
	}
	size := 0
	for _, in := range inputs {
		size += proto.Size(in.toProto()) + 1 + binary.MaxVarintLen16
		if in.Blob.Size > MaxFile && in.IsUserFile() || in.Blob.Size > MaxTable && in.Role == RoleTable {
			return true
		}
	}
	if size <= MaxInputList {
		return false
	}
	_, err := EncodeInputs(inputs) // The estimate is a little too high.
	return err != nil
}

// Location is the place of a packed or split file: its parts, by their positions among the blobs with RoleData, and its offset in the
// first. It is zero for a file that is a blob of its own.
type Location struct{ First, Count, Offset uint32 }

// EncodeIndex returns the bytes of the Index of some sorted inputs.
func EncodeIndex(inputs []Input, locate func(file jobs.Digest) Location) (encoded []byte, err error) {
	if err := checkEntries(inputs); err != nil {
		return nil, err
	}
	const entryBytes = 56 // about, beside the path
	size := 0
	for _, in := range inputs {
		size += len(in.Path) + entryBytes
	}
	encoded = make([]byte, 0, size)
	for _, in := range inputs {
		entry, at := in.toProto(), locate(in.Blob.Digest)
		entry.Offset = at.Offset
		for part := range at.Count {
			entry.Parts = append(entry.Parts, at.First+part)
		}
		if encoded, err = appendEntry(encoded, entry); err != nil {
			return nil, err
		}
	}
	if len(encoded) > MaxIndex {
		return nil, jobs.Fault(fmt.Sprintf("the list of the job's files takes more than the limit of %d MiB", MaxIndex>>20),
			"split the job, or shorten the files' paths")
	}
	return encoded, nil
}
