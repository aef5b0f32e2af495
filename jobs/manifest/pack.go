package manifest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
)

const (
	// minPackSize is the mean size of a pack of small files. It doubles until a job has at most meanPacks of them.
	minPackSize = 2 << 20
	meanPacks   = 4096
	// packOvershoot bounds a pack, as a multiple of the mean size.
	packOvershoot = 4
	// minWeight is the size that a tiny file counts as, so that packs have a bounded number of files.
	minWeight = 1 << 10
	// splitSize is the size of the parts of a file that is larger than MaxFile.
	splitSize = 128 << 20
	// worthPacking is the number of small files from which packing saves time.
	worthPacking = 64
)

// needsPacking reports whether a plain input list cannot describe the inputs, or older agents would refuse it.
func needsPacking(inputs []Input) bool {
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

// Pack returns the same job with its small files in shared blobs, which is faster to transfer but needs newer agents. Units and
// seeds stay the same. It returns b if that is packed already or has few small files.
func (b *Build) Pack() (*Build, error) {
	small := 0
	for _, f := range b.Files {
		if f.name != "" && !f.modified.IsZero() && f.Blob.Size < minPackSize/2 {
			small++
		}
	}
	if b.Manifest.IsPacked() || small < worthPacking {
		return b, nil
	}
	return b.derive(slices.Clone(b.Inputs)).finish(true)
}

// packer distributes a job's files over blobs.
type packer struct {
	meanSize int64
	data     []File                   // the blobs with RoleData
	places   map[jobs.Digest]location // of files that are not blobs of their own
	open     []File                   // the pack that is being filled
	weight   int64                    // of open
}

// location is a file's parts, by their positions in packer.data, and its offset in the first.
type location struct{ first, count, offset uint32 }

// pack moves the user's files into packs and parts, and returns the input list that names those.
func (b *builder) pack() (list []Input, err error) {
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
	p := &packer{meanSize: meanPackSize(build.Files), places: map[jobs.Digest]location{}}
	if err := p.addAll(build, isOwnBlob); err != nil {
		return nil, err
	}
	index, err := p.encodeIndex(build.Inputs)
	if err != nil {
		return nil, err
	}
	files := build.Files
	build.Files, b.seen = nil, map[jobs.Digest]bool{}
	build.Packed = slices.DeleteFunc(files, func(f File) bool {
		if isOwnBlob[f.Blob.Digest] {
			b.add(f)
		}
		_, packed := p.places[f.Blob.Digest]
		return !packed
	})
	for i, f := range p.data {
		b.add(f)
		list = append(list, Input{Path: fmt.Sprintf(".grid/data/%05d", i), Blob: f.Blob, Role: RoleData})
	}
	build.Manifest.Features = append(slices.Clone(build.Manifest.Features), featurePacked)
	return append(list, Input{Path: ".grid/index", Blob: b.generated(index), Role: RoleIndex}), nil
}

func meanPackSize(files []File) int64 {
	var total int64
	for _, f := range files {
		total += max(f.Blob.Size, minWeight)
	}
	size := int64(minPackSize)
	for total/size > meanPacks && size*packOvershoot < MaxFile/2 {
		size *= 2
	}
	return size
}

// addAll places each distinct file. Shared files get packs of their own, because every agent needs all of those.
func (p *packer) addAll(build *Build, isOwnBlob map[jobs.Digest]bool) error {
	unplaced := make(map[jobs.Digest]*File, len(build.Files))
	for i, f := range build.Files {
		unplaced[f.Blob.Digest] = &build.Files[i]
	}
	for _, role := range []Role{RoleShared, RolePerUnit} {
		for _, in := range build.Inputs {
			f := unplaced[in.Blob.Digest]
			if in.Role != role || f == nil {
				continue
			}
			delete(unplaced, in.Blob.Digest)
			var err error
			switch {
			case f.Blob.Size > MaxFile:
				err = p.split(*f)
			case f.Blob.Size >= p.meanSize/2 || isOwnBlob[f.Blob.Digest]:
				p.data = append(p.data, *f)
			default:
				err = p.addSmall(*f, in.Path)
			}
			if err != nil {
				return err
			}
		}
		if err := p.closePack(); err != nil {
			return err
		}
	}
	return nil
}

// addSmall ends a pack after a file with a probability that depends only on that file's path and size. Adding, removing or
// editing a file thus changes its own pack, and rarely the next, while the others keep their digests and are not uploaded again.
func (p *packer) addSmall(f File, path string) error {
	weight := max(f.Blob.Size, minWeight)
	p.open, p.weight = append(p.open, f), p.weight+weight
	hash := jobs.DigestOf([]byte(path))
	if int64(binary.BigEndian.Uint32(hash[:]))%p.meanSize < weight || p.weight >= packOvershoot*p.meanSize {
		return p.closePack()
	}
	return nil
}

func (p *packer) closePack() (err error) {
	members := slices.Clip(p.open)
	p.open, p.weight = nil, 0
	if len(members) <= 1 {
		p.data = append(p.data, members...)
		return nil
	}
	pack := File{members: members}
	if pack.Blob, err = hashFiles(File.Open, members...); err != nil {
		return err
	}
	var offset int64
	for _, f := range members {
		p.places[f.Blob.Digest] = location{first: uint32(len(p.data)), count: 1, offset: uint32(offset)}
		offset += f.Blob.Size
	}
	p.data = append(p.data, pack)
	return nil
}

func (p *packer) split(f File) (err error) {
	first := len(p.data)
	for offset := int64(0); offset < f.Blob.Size; offset += splitSize {
		part := f
		part.offset, part.fileSize, part.Blob.Size = offset, f.Blob.Size, min(splitSize, f.Blob.Size-offset)
		if part.Blob, err = hashFiles(File.openUnverified, part); err != nil {
			return err
		}
		p.data = append(p.data, part)
	}
	p.places[f.Blob.Digest] = location{first: uint32(first), count: uint32(len(p.data) - first)}
	return nil
}

// hashFiles returns the blob of the files' concatenation. It is an error if one of them has changed since it was first hashed.
func hashFiles(open func(File) (io.ReadCloser, error), files ...File) (jobs.Blob, error) {
	r := &chainReader{files: files, open: open}
	blob, err := blobOf(r)
	err = errors.Join(err, r.Close())
	for _, f := range files {
		err = cmp.Or(err, f.Unchanged())
	}
	return blob, err
}

func (p *packer) encodeIndex(inputs []Input) (encoded []byte, err error) {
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
		entry, at := in.toProto(), p.places[in.Blob.Digest]
		entry.Offset = at.offset
		for part := range at.count {
			entry.Parts = append(entry.Parts, at.first+part)
		}
		if encoded, err = appendEntry(encoded, entry); err != nil {
			return nil, err
		}
	}
	if len(encoded) > MaxIndex {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the list of the job's files takes more than the limit of %d MiB", MaxIndex>>20),
			"split the job, or shorten the files' paths")
	}
	return encoded, nil
}
