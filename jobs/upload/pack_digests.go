package upload

import (
	"crypto/sha256"
	"hash"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// A small file needs two digests, its own and its pack'r. To get both from one read, Build predicts the packs from the files' sizes.
// Equal files are packed only once, so a prediction can be wrong. The packer then reads that pack again.

// expectedPacks returns the positions in names, which are the shared and then the per-unit inputs, grouped by the packs that they
// form if all files differ. A file that will not be packed is a group of its own.
func (r *Recipe) expectedPacks(names []string) (groups [][]int) {
	sizes, total, small := make([]int64, len(names)), int64(0), 0
	for i, name := range names {
		sizes[i] = r.Sizes[name]
		if total += weightOf(sizes[i]); sizes[i] < minPackSize/2 {
			small++
		}
	}
	willPack := len(names) > manifest.MaxInputs || small >= worthPacking && !r.Job.Reuses() // A subset has other packs.
	meanSize := meanPackSize(total)
	var open []int
	var weight int64
	for i, name := range names {
		isLast := i+1 == len(r.Inputs) || i+1 == len(names)
		if !willPack || sizes[i] >= meanSize/2 || r.Split.Has(name) {
			groups = append(groups, []int{i})
		} else {
			open, weight = append(open, i), weight+weightOf(sizes[i])
			isLast = isLast || endsPack(name, sizes[i], weight, meanSize)
		}
		if isLast && len(open) > 0 {
			groups, open, weight = append(groups, open), nil, 0
		}
	}
	return groups
}

// hashedPack is an entry of packDigests.
type hashedPack struct{ members, digest jobs.Digest }

// packDigests has the digests of packs, by the digests of their memberLists.
type packDigests map[jobs.Digest]jobs.Digest

// find returns the digest of a pack, or zero if it is unknown or a member was written to since it was opened for hashing.
func (d packDigests) find(members []File) (none jobs.Digest) {
	list := newMemberList()
	for i := range members {
		list.add(&members[i].Blob)
	}
	digest, found := d[list.digest()]
	if !found || members == nil {
		return none
	}
	for i := range members {
		if members[i].Unchanged() != nil {
			return none
		}
	}
	return digest
}

// memberList identifies the bytes of a pack by the digests of its members.
type memberList struct{ hash hash.Hash }

func newMemberList() memberList { return memberList{sha256.New()} }

// add leaves out an empty file, because many jobs have several and only the first is packed.
func (l memberList) add(member *jobs.Blob) {
	if member.Size > 0 {
		l.hash.Write(member.Digest[:])
	}
}

func (l memberList) digest() jobs.Digest { return jobs.Digest(l.hash.Sum(nil)) }
