package download

import (
	"errors"
	"io"
	"os"
	"sync"

	"golang.org/x/sync/semaphore"
)

const (
	// PackMemory bounds the packs above smallPack that a client holds in memory, in bytes. Further ones go through temporary files.
	PackMemory = 32 << 20
	pageSize   = 256 << 10
)

// packCopy holds a pack while it is verified and read. Close discards it.
type packCopy interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// newPackCopy returns room for a pack: in memory if it is small or fits into the budget, and otherwise in the folder dir.
func newPackCopy(size int64, budget *semaphore.Weighted, dir string) (packCopy, error) {
	switch {
	case size <= smallPack:
		return &memoryCopy{release: func() {}}, nil
	case budget.TryAcquire(size):
		return &memoryCopy{release: func() { budget.Release(size) }}, nil
	}
	file, err := os.CreateTemp(dir, "pack-")
	return fileCopy{file}, err
}

type fileCopy struct{ *os.File }

func (c fileCopy) Close() error { return errors.Join(c.File.Close(), os.Remove(c.Name())) }

// freePages saves allocating and clearing memory for each pack.
var freePages = sync.Pool{New: func() any { return new([pageSize]byte) }}

// memoryCopy is a packCopy in pages from freePages. It must be written without gaps.
type memoryCopy struct {
	pages   []*[pageSize]byte
	size    int64 // of the bytes that were written; the rest of the last page is left from another pack
	release func()
}

func (c *memoryCopy) WriteAt(p []byte, offset int64) (n int, _ error) {
	for n < len(p) {
		at := offset + int64(n)
		if at/pageSize == int64(len(c.pages)) {
			c.pages = append(c.pages, freePages.Get().(*[pageSize]byte))
		}
		n += copy(c.pages[at/pageSize][at%pageSize:], p[n:])
	}
	c.size = max(c.size, offset+int64(n))
	return n, nil
}

func (c *memoryCopy) ReadAt(p []byte, offset int64) (n int, _ error) {
	for n < len(p) {
		at := offset + int64(n)
		if at >= c.size {
			return n, io.EOF
		}
		page := c.pages[at/pageSize][at%pageSize:]
		n += copy(p[n:], page[:min(int64(len(page)), c.size-at)])
	}
	return n, nil
}

func (c *memoryCopy) Close() error {
	for _, page := range c.pages {
		freePages.Put(page)
	}
	c.pages, c.size = nil, 0
	c.release()
	return nil
}
