package record

import (
	"encoding/binary"
	"io"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// A pack is 4 bytes with the length of the index, big-endian, the index, and the outcomes' bytes.
const (
	packHead     = 4
	maxPackIndex = 4 << 20 // bytes; MaxPackEntries of the longest entries take about 2 MiB
)

// Pack is an opened pack. It shares the bytes that it was decoded from.
type Pack struct {
	units map[uint64][]packEntry
	data  *io.SectionReader
}

type packEntry struct {
	digest jobs.Digest
	begin  int64
	end    int64
}

// UnitContent is an outcome on its way into a pack. Its bytes need not be in memory.
type UnitContent struct {
	Unit    uint64
	Digest  jobs.Digest // of Encoded
	Encoded Content     // an encoded outcome
}

// StreamPack returns a pack of at most MaxPackEntries outcomes, which are read when the result is read. A unit may occur more than once.
func StreamPack(outcomes []UnitContent) Content {
	parts := []Content{BytesContent(packHeader(outcomes))}
	for _, o := range outcomes {
		parts = append(parts, o.Encoded)
	}
	return Concatenate(parts)
}

// packHeader returns the bytes that precede the outcomes in a pack.
func packHeader(outcomes []UnitContent) []byte {
	index := &gridv1.PackIndex{Entries: make([]*gridv1.PackEntry, len(outcomes))}
	offset := int64(0)
	for i := range outcomes {
		o := &outcomes[i]
		index.Entries[i] = &gridv1.PackEntry{Unit: o.Unit, Offset: offset, Length: o.Encoded.Size, Digest: o.Digest[:]}
		offset += o.Encoded.Size
	}
	encoded := marshal(index)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(encoded))), encoded...)
}

// OpenPack opens a pack of total bytes that stays in r. It reads only the index: outcomes are verified and decoded one by one, so
// a broken one does not affect the others.
func OpenPack(r io.ReaderAt, total int64) (*Pack, error) {
	if total < packHead {
		return nil, jobs.Errorf(jobs.Invalid, "pack of %d bytes", total)
	}
	head, err := SectionContent(r, 0, packHead).Bytes()
	if err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head))
	if size > maxPackIndex || size > total-packHead {
		return nil, jobs.Errorf(jobs.Invalid, "pack: index of %d bytes in %d", size, total)
	}
	encoded, err := SectionContent(r, packHead, size).Bytes()
	if err != nil {
		return nil, err
	}
	var index gridv1.PackIndex
	if err := unmarshal("pack index", encoded, &index, maxPackIndex); err != nil {
		return nil, err
	}
	if len(index.GetEntries()) > MaxPackEntries {
		return nil, jobs.Errorf(jobs.Invalid, "pack: %d outcomes, expected at most %d", len(index.GetEntries()), MaxPackEntries)
	}
	p := &Pack{units: make(map[uint64][]packEntry, len(index.GetEntries())), data: io.NewSectionReader(r, packHead+size, total-packHead-size)}
	for _, e := range index.GetEntries() {
		if err := p.add(e); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *Pack) add(e *gridv1.PackEntry) error {
	digest, err := jobs.DigestFromBytes(e.GetDigest())
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "pack: unit %d: %w", e.GetUnit(), err)
	}
	begin, length, size := e.GetOffset(), e.GetLength(), p.data.Size()
	if begin < 0 || length < 0 || begin > size || length > size-begin {
		return jobs.Errorf(jobs.Invalid, "pack: unit %d: %d bytes at %d of %d", e.GetUnit(), length, begin, size)
	}
	p.units[e.GetUnit()] = append(p.units[e.GetUnit()], packEntry{digest: digest, begin: begin, end: begin + length})
	return nil
}

// OpenOutcome verifies and opens the outcome of a unit that has the digest want, without loading its data. The error is of kind
// jobs.NotFound if the pack does not name it, and jobs.Corrupt if its bytes differ.
func (p *Pack) OpenOutcome(unit uint64, want jobs.Digest) (*OutcomeStream, error) {
	for _, e := range p.units[unit] {
		if e.digest != want {
			continue
		}
		found, err := SectionContent(p.data, e.begin, e.end-e.begin).Blob()
		if err != nil {
			return nil, err
		}
		if found.Digest != want {
			return nil, jobs.Errorf(jobs.Corrupt, "pack: the outcome of unit %d does not match its digest", unit)
		}
		return OpenOutcome(io.NewSectionReader(p.data, e.begin, found.Size), found.Size)
	}
	return nil, jobs.Errorf(jobs.NotFound, "pack: no outcome %s of unit %d", want, unit)
}

// Digests returns the digests of a unit's outcomes, according to the index.
func (p *Pack) Digests(unit uint64) []jobs.Digest {
	return lists.Map(p.units[unit], func(e packEntry) jobs.Digest { return e.digest })
}
