package blobs

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
)

// neverVerified is the verification time of a readable blob that may have changed.
var neverVerified = time.Unix(0, 0)

// load reads the folder into the index and removes what a crash left.
func (s *Dir) load() error {
	touched := map[jobs.Digest]bool{}
	sizes, err := s.loadBlobs(touched)
	if err != nil {
		return err
	}
	failpoint.Hit("blobs.loading")
	entries, err := fs.ReadDir(s.root.FS(), refs)
	if err != nil {
		return err
	}
	now := time.Now()
	for _, e := range entries {
		c, d, ok := parseRef(e.Name())
		if !ok {
			continue
		}
		size, here := sizes[d]
		if !here {
			err = errors.Join(err, s.removeFile(refName(c, d)))
			continue
		}
		written, since := refTime(e, now), now
		if c.Kind == Checkpoint { // the age of a claim matters only for these
			since = written
		} else if touched[d] { // The blob's time is reset below, so the ref records this for the next start.
			err = errors.Join(err, jobs.Ignore(s.root.Chtimes(refName(c, d), neverVerified, neverVerified), fs.ErrPermission))
		}
		if s.add(c, jobs.Blob{Digest: d, Size: size}, since) {
			s.used += size
		}
		if s.VerifiedAfter(d, written) { // The oldest ref counts, because adding one does not verify the blob.
			s.saw(d, written)
		}
	}
	for d := range sizes {
		if !s.Has(d) {
			err = errors.Join(err, s.removeFile(d.String()))
		} else if touched[d] {
			s.saw(d, neverVerified) // It may have been overwritten, so no recent verification counts.
			// An earlier release stored it, or it was restored from a backup. If another user owns it, units get a copy anyway.
			err = errors.Join(err, jobs.Ignore(s.setFileTime(d.String()), fs.ErrPermission))
		}
	}
	return err
}

// loadBlobs returns the sizes of the blobs' files and removes temporary ones. Files with other names are not
// ours and stay. It marks in touched the blobs whose modification time is not fileTime.
func (s *Dir) loadBlobs(touched map[jobs.Digest]bool) (map[jobs.Digest]int64, error) {
	entries, err := fs.ReadDir(s.root.FS(), ".")
	if err != nil {
		return nil, err
	}
	sizes := make(map[jobs.Digest]int64)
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
		sizes[d], touched[d] = info.Size(), info.ModTime().Unix() != fileTime
	}
	return sizes, err
}

// refTime returns the modification time of a ref, or now if that is unknown or in the future.
func refTime(e fs.DirEntry, now time.Time) time.Time {
	info, err := e.Info()
	if err != nil {
		return now
	}
	return when.Earlier(info.ModTime(), now)
}
