package upload

import (
	"cmp"
	"crypto/sha256"
	"io"
	"sync"
	"sync/atomic"

	"idlegrid/jobs"
)

const hashWorkers = 4

// Progress receives the progress of hashing a job's files. Both functions are optional, and are called concurrently.
type Progress struct {
	// OnExpect announces bytes that will be read. Packing may read files a second time.
	OnExpect func(bytes int64)
	OnRead   func(bytes int64)
}

func (p Progress) expect(bytes int64) {
	if p.OnExpect != nil {
		p.OnExpect(bytes)
	}
}

// observedReader reports how many bytes each read returns. It also hides os.File's WriteTo, which has its own buffer.
type observedReader struct {
	io.Reader
	onRead func(bytes int64) // optional
}

func (o observedReader) Read(p []byte) (int, error) {
	n, err := o.Reader.Read(p)
	if o.onRead != nil {
		o.onRead(int64(n))
	}
	return n, err
}

// hashBuffers saves an allocation for each of many small files.
var hashBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

func blobOf(r io.Reader, progress Progress) (jobs.Blob, error) {
	buffer := hashBuffers.Get().(*[256 << 10]byte)
	defer hashBuffers.Put(buffer)
	h := sha256.New()
	size, err := io.CopyBuffer(h, observedReader{r, progress.OnRead}, buffer[:])
	return jobs.Blob{Digest: jobs.Digest(h.Sum(nil)), Size: size}, err
}

// hashConcurrently calls hash for each number below n, several at a time, which uses more cores and hides the delays of a network
// drive. It stops after an error, and returns the one with the lowest number.
func hashConcurrently(n int, hash func(i int) error) error {
	errs := make([]error, n)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range hashWorkers {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if errs[i] = hash(i); errs[i] != nil {
					next.Store(int64(n))
				}
			}
		})
	}
	workers.Wait()
	return cmp.Or(errs...)
}
