package manifest

import (
	"crypto/sha256"
	"io"

	"idlegrid/jobs"
)

// sampleBytes is how much MinSize reads at the start, the middle and the end of a file.
const sampleBytes = 4096

// Size returns the total size of the job's own files, without reading them. Files with equal content count separately.
func (s *Spec) Size() (bytes int64) {
	for _, size := range s.sizes {
		bytes += size
	}
	return bytes
}

// MinSize returns a lower bound of the size of the job's own files, where files with equal content count once. It reads only
// samples, and only of files that have the same size.
func (s *Spec) MinSize() (bytes int64, err error) {
	dir, err := openFolder(s.Dir, s.allowed)
	if err != nil {
		return 0, err
	}
	defer dir.close()
	filesOfSize := map[int64]int{}
	for _, size := range s.sizes {
		filesOfSize[size]++
	}
	seen := map[jobs.Blob]bool{}
	for name, size := range s.sizes {
		sample := jobs.Blob{Size: size}
		if filesOfSize[size] > 1 && !s.split.has(name) { // Blocks of one size count once, which keeps this a lower bound.
			if sample.Digest, err = dir.sampleDigest(name, size); err != nil {
				return 0, jobs.Errorf(jobs.Invalid, "%s: %w", name, err)
			}
		}
		if !seen[sample] {
			seen[sample] = true
			bytes += size
		}
	}
	return bytes, nil
}

func (d *folder) sampleDigest(name string, size int64) (jobs.Digest, error) {
	r, err := d.open(name)
	if err != nil {
		return jobs.Digest{}, err
	}
	defer r.Close()
	h, buf := sha256.New(), make([]byte, sampleBytes)
	for _, offset := range []int64{0, size / 2, max(0, size-sampleBytes)} {
		if _, err := io.CopyBuffer(h, io.NewSectionReader(r, offset, sampleBytes), buf); err != nil {
			return jobs.Digest{}, err
		}
	}
	return jobs.Digest(h.Sum(nil)), nil
}
