package upload

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
)

const (
	// minPackSize is the mean size of a pack of small files. It doubles until a job has at most meanPacks of them.
	minPackSize = 2 << 20
	meanPacks   = 4096
	// packOvershoot bounds a pack, as a multiple of the mean size.
	packOvershoot = 4
	// minWeight is the size that a tiny file counts as, so that packs have a bounded number of files.
	minWeight = 1 << 10
	// worthPacking is the number of small files from which packing saves time.
	worthPacking = 64
)

// Pack returns the same job with its small files in shared blobs, which is faster to transfer. Units and
// seeds stay the same. It returns b if that is packed already or has few small files.
func (b *Build) Pack() (*Build, error) {
	small := lists.Count(b.Files, func(f File) bool { return f.isUserFile && f.Blob.Size < minPackSize/2 })
	if b.Manifest.IsPacked() || small < worthPacking {
		return b, nil
	}
	return b.derive(slices.Clone(b.Inputs)).finish(true)
}

// packer distributes a job's files over blobs.
type packer struct {
	meanSize int64
	data     []File              // the blobs with RoleData
	shared   int                 // how many of those, from the start, hold shared files
	packed   []File              // the files that are not blobs of their own; the members of each pack are a slice of it
	places   []manifest.Location // of the same files, except those in the pack that is being filled
	open     int                 // how many of those, from the end, are in the pack that is being filled
	weight   int64               // of that pack
}

// pack moves the user's files into packs and parts, and returns the input list that names those.
func (b *builder) pack() (list []manifest.Input, err error) {
	build := b.build
	isOwnBlob := map[jobs.Digest]bool{} // The manifest, or an entry that is not the user's file, names it.
	for _, blob := range build.Manifest.Blobs() {
		isOwnBlob[blob.Digest] = true
	}
	for _, in := range build.Inputs {
		if !in.IsUserFile() {
			list, isOwnBlob[in.Blob.Digest] = append(list, in), true
		}
	}
	p := &packer{meanSize: meanPackSize(totalWeight(build.Files)), packed: make([]File, 0, len(build.Files)), places: make([]manifest.Location, 0, len(build.Files))}
	p.addAll(b, isOwnBlob)
	files := build.Files // They are replaced before the index is encoded, so that both are never in memory together.
	build.Files, build.Packed, b.positions = nil, p.packed, filePositions{}
	for _, f := range files {
		if isOwnBlob[f.Blob.Digest] {
			b.add(f)
		}
	}
	if err := p.hashData(build.packs, build.progress); err != nil {
		return nil, err
	}
	positions := positionsOf(p.packed)
	index, err := manifest.EncodeIndex(build.Inputs, func(file jobs.Digest) (at manifest.Location) {
		if i, found := positions.find(p.packed, file); found {
			at = p.places[i]
		}
		return at
	})
	if err != nil {
		return nil, err
	}
	for i, f := range p.data {
		folder := manifest.SharedDataFolder
		if i >= p.shared {
			folder = manifest.PerUnitDataFolder
		}
		b.add(f)
		list = append(list, manifest.Input{Path: fmt.Sprintf("%s%05d", folder, i), Blob: f.Blob, Role: manifest.RoleData})
	}
	build.Manifest.Features = append(slices.Clone(build.Manifest.Features), manifest.FeaturePacked)
	return append(list, manifest.Input{Path: ".grid/index", Blob: b.generated(index), Role: manifest.RoleIndex}), nil
}

// weightOf returns the size that a file counts as.
func weightOf(size int64) int64 { return max(size, minWeight) }

func totalWeight(files []File) (total int64) {
	for i := range files {
		total += weightOf(files[i].Blob.Size)
	}
	return total
}

func meanPackSize(total int64) int64 {
	size := int64(minPackSize)
	for total/size > meanPacks && size*packOvershoot < manifest.MaxFile/2 {
		size *= 2
	}
	return size
}

// addAll places each distinct file. Shared files get packs of their own, because every agent needs all of those.
func (p *packer) addAll(b *builder, isOwnBlob map[jobs.Digest]bool) {
	build := b.build
	placed := make([]bool, len(build.Files))
	for _, role := range []manifest.Role{manifest.RoleShared, manifest.RolePerUnit} {
		for _, in := range build.Inputs {
			if in.Role != role {
				continue
			}
			i, found := b.positions.find(build.Files, in.Blob.Digest)
			if !found || placed[i] {
				continue
			}
			placed[i] = true
			switch f := &build.Files[i]; {
			case f.Blob.Size > manifest.MaxFile:
				p.split(*f)
			case f.Blob.Size >= p.meanSize/2 || isOwnBlob[f.Blob.Digest]:
				p.data = append(p.data, *f)
			default:
				p.addSmall(*f, in.Path)
			}
		}
		if p.closePack(); role == manifest.RoleShared {
			p.shared = len(p.data)
		}
	}
}

func (p *packer) addSmall(f File, path string) {
	p.packed, p.open, p.weight = append(p.packed, f), p.open+1, p.weight+weightOf(f.Blob.Size)
	if endsPack(path, f.Blob.Size, p.weight, p.meanSize) {
		p.closePack()
	}
}

// endsPack reports whether a file is the last of its pack, whose weight includes it. The probability depends only on that file's
// path and size. Adding, removing or editing a file thus changes its own pack, and rarely the next, while the others keep their
// digests and are not uploaded again.
func endsPack(path string, size, packWeight, meanSize int64) bool {
	hash := jobs.DigestOf([]byte(path))
	return int64(binary.BigEndian.Uint32(hash[:]))%meanSize < weightOf(size) || packWeight >= packOvershoot*meanSize
}

func (p *packer) closePack() {
	first := len(p.packed) - p.open
	members := slices.Clip(p.packed[first:])
	p.open, p.weight = 0, 0
	if len(members) <= 1 {
		p.data, p.packed = append(p.data, members...), p.packed[:first]
		return
	}
	pack := File{from: &fileSource{members: members}}
	for _, f := range members {
		p.places = append(p.places, manifest.Location{First: uint32(len(p.data)), Count: 1, Offset: uint32(pack.Blob.Size)})
		pack.Blob.Size += f.Blob.Size
	}
	p.data = append(p.data, pack)
}

func (p *packer) split(f File) {
	first := len(p.data)
	for offset := int64(0); offset < f.Blob.Size; offset += manifest.PartSize {
		part, from := f, f.source()
		from.offset, from.fileSize = offset, f.Blob.Size
		part.from, part.Blob = &from, jobs.Blob{Size: min(manifest.PartSize, f.Blob.Size-offset)}
		p.data = append(p.data, part)
	}
	p.places = append(p.places, manifest.Location{First: uint32(first), Count: uint32(len(p.data) - first)})
	p.packed = slices.Insert(p.packed, len(p.packed)-p.open, f) // before the open pack
}

// hashData gives the packs and parts their digests. It is an error if a file has changed since it was first hashed.
func (p *packer) hashData(known packDigests, progress Progress) error {
	var pending []*File
	for i := range p.data {
		if f := &p.data[i]; f.Blob.Digest.IsZero() {
			pending = append(pending, f)
		}
	}
	_ = hashConcurrently(len(pending), func(i int) error { // There is no error.
		pending[i].Blob.Digest = known.find(pending[i].source().members)
		return nil
	})
	pending = slices.DeleteFunc(pending, func(f *File) bool { return !f.Blob.Digest.IsZero() })
	for _, f := range pending {
		progress.expect(f.Blob.Size)
	}
	return hashConcurrently(len(pending), func(i int) error {
		blob, err := pending[i].hashPackOrPart(progress)
		pending[i].Blob = blob
		return err
	})
}

func (f File) hashPackOrPart(progress Progress) (jobs.Blob, error) {
	open := f.Open // It verifies the members of a pack, except the empty ones.
	members := f.source().members
	if members == nil {
		open = f.OpenUnverified
	}
	r, err := open()
	if err != nil {
		return jobs.Blob{}, err
	}
	blob, err := blobOf(r, progress)
	err = cmp.Or(f.Unchanged(), err)
	for _, member := range members {
		if member.Blob.Size == 0 {
			err = cmp.Or(member.Unchanged(), err)
		}
	}
	return blob, errors.Join(err, r.Close())
}
