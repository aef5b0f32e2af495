package blobs

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/jobs"
)

// load reads the folder into the index and removes what a crash left.
func (s *Dir) load() error {
	files, err := s.loadBlobs()
	if err != nil {
		return err
	}
	failpoint.Hit("blobs.loading")
	entries, err := fs.ReadDir(s.root.FS(), refs)
	if err != nil {
		return err
	}
	for _, e := range entries {
		c, d, ok := parseRef(e.Name())
		file, here := files[d]
		if ok && !here {
			err = errors.Join(err, s.removeFile(refName(c, d)))
		}
		if ok && here && s.add(c, jobs.Blob{Digest: d, Size: file.bytes}, since(c, e)) {
			s.used += file.bytes
			s.saw(d, file.at)
		}
	}
	for d := range files {
		if !s.Has(d) {
			err = errors.Join(err, s.removeFile(d.String()))
		}
	}
	return err
}

// blobFile is what a file says of its blob.
type blobFile struct {
	bytes int64
	at    time.Time // when it was right last
}

// loadBlobs returns the blobs' files and removes temporary ones. Files with other names are not
// ours and stay.
func (s *Dir) loadBlobs() (map[jobs.Digest]blobFile, error) {
	entries, err := fs.ReadDir(s.root.FS(), ".")
	if err != nil {
		return nil, err
	}
	files := make(map[jobs.Digest]blobFile)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), tempSuffix) || durable.IsLeftOver(e.Name()) {
			err = errors.Join(err, s.removeFile(e.Name()))
			continue
		}
		d, notBlob := jobs.ParseDigest(e.Name())
		if notBlob != nil || !e.Type().IsRegular() {
			continue
		}
		info, ierr := e.Info()
		if ierr != nil {
			err = errors.Join(err, ierr)
			continue
		}
		files[d] = blobFile{info.Size(), earlier(info.ModTime(), time.Now())}
	}
	return files, err
}

// since is when a ref was written. It matters for checkpoints only, and is now where it is not known.
func since(c Claim, e fs.DirEntry) time.Time {
	now := time.Now()
	if c.Kind != Checkpoint {
		return now
	}
	info, err := e.Info()
	if err != nil {
		return now
	}
	return earlier(info.ModTime(), now)
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
