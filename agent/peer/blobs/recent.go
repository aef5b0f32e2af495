package blobs

import (
	"context"
	"time"

	"idlegrid/jobs"
)

// IntactSince reports whether a blob's bytes were received or verified after a time, and nothing has written to its file since.
// It does not read the file, so it cannot see damage that leaves the size and the modification time as they were.
func (s *Dir) IntactSince(d jobs.Digest, t time.Time) bool {
	size, err := s.size(d)
	if err != nil || !s.VerifiedAfter(d, t) {
		return false
	}
	info, err := s.root.Lstat(d.String())
	return err == nil && info.Mode().IsRegular() && info.Size() == size && info.ModTime().Unix() == fileTime
}

// isRecentlyVerified is Dir.IntactSince for any store. Other stores cannot tell, so it is false for them.
func isRecentlyVerified(s Store, d jobs.Digest, maxAge time.Duration) bool {
	dir, ok := s.(*Dir)
	return ok && dir.IntactSince(d, time.Now().Add(-maxAge))
}

// VerifyUnlessRecent is Store.Verify, but does not read a file that was intact within maxAge and was not written to since.
func VerifyUnlessRecent(ctx context.Context, s Store, d jobs.Digest, maxAge time.Duration) error {
	if isRecentlyVerified(s, d, maxAge) {
		return nil
	}
	return s.Verify(ctx, d)
}
