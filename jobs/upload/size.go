package upload

import (
	"crypto/sha256"
	"io"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
)

// sampleBytes is how much MinSize reads at the start, the middle and the end of a file.
const sampleBytes = 4096

// Size returns the total size of the job's own files, without reading them. Files with equal content count separately.
func (r *Recipe) Size() (bytes int64) {
	for _, size := range r.Sizes {
		bytes += size
	}
	return bytes
}

// MinSize returns a lower bound of the size of the job's own files, where files with equal content count once. It reads only
// samples, and only of files that have the same size.
func (r *Recipe) MinSize() (bytes int64, err error) {
	dir, err := jobdir.Open(r.Dir, r.Allowed)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	filesOfSize := map[int64]int{}
	for _, size := range r.Sizes {
		filesOfSize[size]++
	}
	seen := map[jobs.Blob]bool{}
	for name, size := range r.Sizes {
		sample := jobs.Blob{Size: size}
		if filesOfSize[size] > 1 && !r.Split.Has(name) { // Blocks of one size count once, which keeps this a lower bound.
			if sample.Digest, err = sampleDigest(dir, name, size); err != nil {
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

func sampleDigest(d *jobdir.Dir, name string, size int64) (jobs.Digest, error) {
	r, err := d.Open(name)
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
