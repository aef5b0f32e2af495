package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"idlegrid/jobs"
)

// bytesOf is the file of a blob, which nobody relies on any more once it cannot be read.
type bytesOf struct {
	file *os.File
	dir  *Dir
	blob jobs.Digest
}

// Read implements io.Reader.
func (r bytesOf) Read(p []byte) (int, error) {
	n, err := r.file.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		r.dir.saw(r.blob, time.Time{})
	}
	return n, err
}

// Seek implements io.Seeker.
func (r bytesOf) Seek(offset int64, whence int) (int64, error) { return r.file.Seek(offset, whence) }

// Close implements io.Closer.
func (r bytesOf) Close() error { return r.file.Close() }

// Open implements Store. The caller may read on while the blob is deleted.
func (s *Dir) Open(d jobs.Digest) (io.ReadCloser, int64, error) {
	size, err := s.use(d)
	if err != nil {
		return nil, 0, err
	}
	f, err := s.root.Open(d.String())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, notHere(d)
	}
	if err != nil {
		s.saw(d, time.Time{})
		return nil, 0, fmt.Errorf("open blob %s: %w", short(d), err)
	}
	return bytesOf{f, s, d}, size, nil
}

// Verify implements Store. A file that somebody removed counts as changed, so that the blob is fetched again. One that
// cannot be read stays, for it may be read another time, or be the last copy.
func (s *Dir) Verify(ctx context.Context, d jobs.Digest) error {
	return s.verify(ctx, d, damageChecker(s, d))
}

func (s *Dir) verify(ctx context.Context, d jobs.Digest, check *checker) error {
	size, err := s.size(d)
	if err != nil {
		return err
	}
	err = s.reread(ctx, jobs.Blob{Digest: d, Size: size}, check)
	if err == nil {
		s.saw(d, time.Now())
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("verify blob %s: %w", short(d), context.Cause(ctx))
	}
	s.saw(d, time.Time{}) // also of a damaged blob, which Windows cannot delete while it is open
	if jobs.KindOf(err) != jobs.Corrupt {
		return err
	}
	return errors.Join(err, s.Delete(d))
}

// Scrub is Verify by whoever goes through all blobs: when a blob was right is written down, as the time of its
// refs, for a PC that is seldom on for long.
func (s *Dir) Scrub(ctx context.Context, d jobs.Digest) error {
	if err := s.verify(ctx, d, digestChecker(d)); err != nil {
		return err
	}
	now := time.Now()
	for _, c := range s.claimsOf(d) {
		if c.Kind == Checkpoint {
			continue // the time of its ref decides when it is abandoned
		}
		err := s.Disk.Do(func() error { return s.root.Chtimes(refName(c, d), now, now) })
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // else it was deleted meanwhile
			return err
		}
	}
	return nil
}

// Until returns a reader of r that gives nothing more when ctx has ended.
func Until(ctx context.Context, r io.Reader) io.Reader { return until{r, ctx} }

type until struct {
	io.Reader
	ctx context.Context
}

// Read implements io.Reader.
func (u until) Read(p []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.Reader.Read(p)
}

func (s *Dir) reread(ctx context.Context, b jobs.Blob, check *checker) error {
	f, err := s.root.Open(b.Digest.String())
	if errors.Is(err, fs.ErrNotExist) {
		return jobs.Errorf(jobs.Corrupt, "the file of blob %s is gone", short(b.Digest))
	}
	if err != nil {
		return fmt.Errorf("verify blob %s: %w", short(b.Digest), err)
	}
	return errors.Join(copyChecked(io.Discard, b, Until(ctx, paced{f, s.Throttle, true}), check), f.Close())
}
