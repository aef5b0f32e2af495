package record

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"idlegrid/jobs"
)

// MaxStreamedOutcome bounds an encoded OutcomeStream, in bytes. It leaves room for the index and for 8 MiB of other
// outcomes in a pack of 1 GiB, the largest blob that agents hold.
const MaxStreamedOutcome = 1<<30 - 16<<20

// The field numbers of the messages Outcome and OutFile.
const (
	fieldExitCode protowire.Number = 1
	fieldStdout   protowire.Number = 2
	fieldStderr   protowire.Number = 3
	fieldFile     protowire.Number = 4
	fieldPath     protowire.Number = 1
	fieldData     protowire.Number = 2
)

// OutcomeStream is an Outcome whose data need not be in memory. Both have the same encoding and digest.
type OutcomeStream struct {
	ExitCode       uint32
	Stdout, Stderr Content
	Files          []StreamFile
}

// StreamFile is one file of an OutcomeStream.
type StreamFile struct {
	Path    string // see CheckPath
	Content Content
}

// Stream returns a view of the outcome that shares its data.
func (o *Outcome) Stream() *OutcomeStream {
	s := &OutcomeStream{ExitCode: o.ExitCode, Stdout: BytesContent(o.Stdout), Stderr: BytesContent(o.Stderr)}
	for _, f := range o.Files {
		s.Files = append(s.Files, StreamFile{Path: f.Path, Content: BytesContent(f.Data)})
	}
	return s
}

// Load reads the whole outcome into memory.
func (s *OutcomeStream) Load() (Outcome, error) {
	var err error
	read := func(c Content) (data []byte) {
		if err == nil {
			data, err = c.Bytes()
		}
		return data
	}
	o := Outcome{ExitCode: s.ExitCode, Stdout: read(s.Stdout), Stderr: read(s.Stderr)}
	for _, f := range s.Files {
		o.Files = append(o.Files, File{Path: f.Path, Data: read(f.Content)})
	}
	if err != nil {
		return Outcome{}, err
	}
	return o, nil
}

// Check returns an error if OpenOutcome would refuse the outcome. It reads no data.
func (s *OutcomeStream) Check() error { return s.check(MaxStreamedOutcome) }

func (s *OutcomeStream) check(limit int64) error {
	if len(s.Files) > MaxOutcomeFiles {
		return jobs.Errorf(jobs.Invalid, "outcome: %d files, expected at most %d", len(s.Files), MaxOutcomeFiles)
	}
	size := s.Stdout.Size + s.Stderr.Size
	seen := make(map[string]bool, len(s.Files))
	for _, f := range s.Files {
		if err := CheckPath(f.Path); err != nil {
			return jobs.Errorf(jobs.Invalid, "outcome: %w", err)
		}
		if seen[f.Path] {
			return jobs.Errorf(jobs.Invalid, "outcome: two files %q", f.Path)
		}
		seen[f.Path] = true
		if f.Content.Size > limit { // Sparse files can be large enough to overflow the sum.
			return jobs.Errorf(jobs.Invalid, "outcome: file %q of %d bytes, expected at most %d", f.Path, f.Content.Size, limit)
		}
		size += int64(len(f.Path)) + f.Content.Size + maxFileOverhead
	}
	if size+maxFileOverhead > limit {
		return jobs.Errorf(jobs.Invalid, "outcome of %d bytes, expected at most %d", size, limit)
	}
	return nil
}

// Encoded returns the canonical bytes of an outcome that passes Check. The data is read when the result is read.
func (s *OutcomeStream) Encoded() Content {
	var parts []Content
	var framing []byte // tags, lengths and paths since the last data
	addData := func(field protowire.Number, c Content) {
		if c.Size > 0 {
			parts = append(parts, BytesContent(appendLength(framing, field, c.Size)), c)
			framing = nil
		}
	}
	if s.ExitCode != 0 {
		framing = protowire.AppendVarint(protowire.AppendTag(nil, fieldExitCode, protowire.VarintType), uint64(s.ExitCode))
	}
	addData(fieldStdout, s.Stdout)
	addData(fieldStderr, s.Stderr)
	for _, f := range slices.SortedFunc(slices.Values(s.Files), func(a, b StreamFile) int { return strings.Compare(a.Path, b.Path) }) {
		name := append(appendLength(nil, fieldPath, int64(len(f.Path))), f.Path...)
		size := int64(len(name))
		if f.Content.Size > 0 {
			size += int64(len(appendLength(nil, fieldData, f.Content.Size))) + f.Content.Size
		}
		framing = append(appendLength(framing, fieldFile, size), name...)
		addData(fieldData, f.Content)
	}
	return Concatenate(append(parts, BytesContent(framing)))
}

func appendLength(b []byte, field protowire.Number, size int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(size))
}

// Digest reads all data and returns the digest of the canonical bytes.
func (s *OutcomeStream) Digest() (jobs.Digest, error) {
	b, err := s.Encoded().Blob()
	return b.Digest, err
}

// OpenOutcome parses an encoded outcome without reading its data, which stays in r. It accepts only
// canonical bytes, because others would give one outcome two digests.
func OpenOutcome(r io.ReaderAt, size int64) (*OutcomeStream, error) {
	p := &outcomeParser{r: r}
	s := &OutcomeStream{ExitCode: uint32(p.number(fieldExitCode, protowire.VarintType, size))}
	s.Stdout = p.data(fieldStdout, size)
	s.Stderr = p.data(fieldStderr, size)
	for last := ""; p.err == nil && p.offset < size && len(s.Files) <= MaxOutcomeFiles; {
		f := p.file(size)
		p.require(f.Path > last)
		s.Files, last = append(s.Files, f), f.Path
	}
	if err := cmp.Or(p.err, s.Check()); err != nil {
		return nil, err
	}
	return s, nil
}

// outcomeParser reads fields in their canonical order. After the first error, its methods return zero values. The
// parameter end is the offset at which the enclosing message ends.
type outcomeParser struct {
	r      io.ReaderAt
	offset int64
	err    error
	buffer [1 + binary.MaxVarintLen32]byte // a tag and a number
}

func (p *outcomeParser) require(canonical bool) bool {
	if p.err == nil && !canonical {
		p.err = jobs.Errorf(jobs.Invalid, "outcome: its bytes are not in canonical form")
	}
	return p.err == nil
}

// number consumes the tag and the value or length of a field. It returns 0 if the field is absent.
func (p *outcomeParser) number(field protowire.Number, typ protowire.Type, end int64) int64 {
	if p.err != nil || p.offset >= end {
		return 0
	}
	b := p.buffer[:min(int64(len(p.buffer)), end-p.offset)]
	if n, err := p.r.ReadAt(b, p.offset); n < len(b) {
		p.err = fmt.Errorf("read outcome: %w", err)
		return 0
	}
	if uint64(b[0]) != protowire.EncodeTag(field, typ) {
		return 0
	}
	v, n := protowire.ConsumeVarint(b[1:])
	p.offset += 1 + int64(n)
	fits := v <= math.MaxUint32 && (typ != protowire.BytesType || int64(v) <= end-p.offset)
	if !p.require(v != 0 && n == protowire.SizeVarint(v) && fits) {
		return 0
	}
	return int64(v)
}

func (p *outcomeParser) data(field protowire.Number, end int64) Content {
	size := p.number(field, protowire.BytesType, end)
	if size == 0 {
		return Content{}
	}
	p.offset += size
	return SectionContent(p.r, p.offset-size, size)
}

func (p *outcomeParser) file(end int64) StreamFile {
	size := p.number(fieldFile, protowire.BytesType, end)
	end = p.offset + size
	name, data := p.data(fieldPath, end), p.data(fieldData, end)
	if !p.require(p.offset == end && name.Size <= MaxPath) {
		return StreamFile{}
	}
	var text []byte
	text, p.err = name.Bytes()
	return StreamFile{Path: string(text), Content: data}
}
