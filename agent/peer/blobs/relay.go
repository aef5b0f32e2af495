package blobs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"

	"idlegrid/jobs"
)

// arrival is a large blob that this peer is receiving, as an input's holder or for its own units. Other peers may read it as
// it arrives, so a file that a whole office needs flows through a tree of PCs at once, instead of one level after another.
//
// A peer relays only to readers that it is ahead of, so readers never wait for each other in a circle. It withholds the last byte
// until it has verified the blob, so it is never blamed for the wrong bytes of its own source.
type arrival struct {
	root *os.Root
	temp string // the file that is being written
	size int64

	mu       sync.Mutex // guards the fields below
	readable int64      // bytes that may be relayed
	written  int64
	ended    bool
	changed  chan struct{} // closed and replaced at every change
}

// arrivalKey includes the job, because a blob is served only to the readers of the job for which it is stored.
type arrivalKey struct {
	job    jobs.JobID
	digest jobs.Digest
}

// beginArrival tracks the writes to a temporary file, and offers the file to other peers if it is worth relaying.
// Call end when the blob is stored or has failed.
func (s *Dir) beginArrival(c Claim, b jobs.Blob, temp string) (a *arrival, end func()) {
	a = &arrival{root: s.root, temp: temp, size: b.Size, changed: make(chan struct{})}
	key := arrivalKey{c.Job, b.Digest}
	if (c.Kind == Cached || c.Kind == Input) && b.Size >= largeBlob {
		s.arrivals.Store(key, a)
	}
	return a, func() {
		s.arrivals.CompareAndDelete(key, a)
		a.update(func() { a.ended = true })
	}
}

// arrivalIn returns the download that a store can relay, or nil.
func arrivalIn(s Store, job jobs.JobID, d jobs.Digest) *arrival {
	dir, ok := s.(*Dir)
	if !ok {
		return nil
	}
	value, _ := dir.arrivals.Load(arrivalKey{job, d})
	a, _ := value.(*arrival)
	return a
}

// isAheadOf reports whether more than so many bytes can be relayed.
func (a *arrival) isAheadOf(bytes int64) bool {
	readable, _, _ := a.state()
	return readable > bytes
}

func (a *arrival) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	close(a.changed)
	a.changed = make(chan struct{})
}

func (a *arrival) state() (readable int64, ended bool, changed <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.readable, a.ended, a.changed
}

// Write records that p has been appended to the temporary file.
func (a *arrival) Write(p []byte) (int, error) {
	a.update(func() {
		a.written += int64(len(p))
		a.readable = min(a.written, a.size-1)
	})
	return len(p), nil
}

// verified releases the last byte.
func (a *arrival) verified() { a.update(func() { a.readable = a.size }) }

// open returns the blob's bytes and their number. Reads wait for the download, until ctx ends.
func (a *arrival) open(ctx context.Context) (io.ReadCloser, int64, error) {
	file, err := a.root.Open(a.temp)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, jobs.Errorf(jobs.Exhausted, "the download of the blob is just ending here; try again")
	}
	if err != nil {
		return nil, 0, err
	}
	return &arrivalReader{ctx: ctx, arrival: a, file: file}, a.size, nil
}

type arrivalReader struct {
	ctx     context.Context
	arrival *arrival
	file    *os.File
	offset  int64
}

// Read implements io.Reader.
func (r *arrivalReader) Read(p []byte) (int, error) {
	for r.offset < r.arrival.size {
		readable, ended, changed := r.arrival.state()
		if ended && readable < r.arrival.size {
			return 0, jobs.Errorf(jobs.Unavailable, "this peer's own download of the blob has failed")
		}
		if r.offset < readable {
			n, err := r.file.Read(p[:min(int64(len(p)), readable-r.offset)])
			r.offset += int64(n)
			return n, err
		}
		select {
		case <-changed:
		case <-r.ctx.Done():
			return 0, context.Cause(r.ctx)
		}
	}
	return 0, io.EOF
}

// Seek implements io.Seeker.
func (r *arrivalReader) Seek(offset int64, whence int) (position int64, err error) {
	r.offset, err = r.file.Seek(offset, whence)
	return r.offset, err
}

// Close implements io.Closer.
func (r *arrivalReader) Close() error { return r.file.Close() }
