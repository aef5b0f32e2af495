package upload

import (
	"hash/maphash"

	"idlegrid/jobs"
)

// filePositions finds distinct files in a slice by their digests. It is a hash table without keys, which takes a tenth of the
// memory of a map. The zero value is that of an empty slice.
type filePositions struct {
	seed  maphash.Seed
	slots []uint32 // a position plus one, or zero; at most half of them are used
}

func positionsOf(files []File) filePositions {
	p := filePositions{seed: maphash.MakeSeed(), slots: make([]uint32, 3*len(files)+2)}
	for i := range files {
		*p.slot(files, files[i].Blob.Digest) = uint32(i + 1)
	}
	return p
}

// slot returns the slot that has a digest, or the free one where it belongs.
func (p *filePositions) slot(files []File, digest jobs.Digest) *uint32 {
	size := uint64(len(p.slots))
	i := maphash.Comparable(p.seed, digest) % size
	for p.slots[i] != 0 && files[p.slots[i]-1].Blob.Digest != digest {
		i = (i + 1) % size
	}
	return &p.slots[i]
}

func (p *filePositions) find(files []File, digest jobs.Digest) (position int, found bool) {
	if len(p.slots) == 0 {
		return 0, false
	}
	slot := *p.slot(files, digest)
	return int(slot) - 1, slot != 0
}

// add appends a file unless one with its digest is there.
func (p *filePositions) add(files []File, f File) []File {
	if 2*(len(files)+1) > len(p.slots) {
		*p = positionsOf(files)
	}
	if slot := p.slot(files, f.Blob.Digest); *slot == 0 {
		files = append(files, f)
		*slot = uint32(len(files))
	}
	return files
}
