package record

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"sync"

	"idlegrid/jobs"
)

// copyBuffer bounds the memory that reading one Content takes.
const copyBuffer = 128 << 10

var copyBuffers = sync.Pool{New: func() any { return new([copyBuffer]byte) }}

// Content is a sequence of bytes of known length that can be read repeatedly without being held in memory. The zero
// Content is empty.
type Content struct {
	Size int64
	// Open returns the bytes from the start. Readers call Reader instead, which also checks the length.
	Open func() (io.ReadCloser, error)
}

// BytesContent returns b as a Content. It does not copy b.
func BytesContent(b []byte) Content { return SectionContent(bytes.NewReader(b), 0, int64(len(b))) }

// SectionContent returns size bytes of r, starting at offset.
func SectionContent(r io.ReaderAt, offset, size int64) Content {
	return Content{Size: size, Open: func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(r, offset, size)), nil }}
}

// Reader returns exactly Size bytes. If the source has fewer or more, reading fails with an error of kind jobs.Corrupt.
func (c Content) Reader() io.ReadCloser { return &partsReader{parts: []Content{c}} }

// WriteTo implements io.WriterTo.
func (c Content) WriteTo(w io.Writer) (int64, error) {
	if c.Size <= 0 {
		return 0, nil
	}
	r, buffer := c.Reader(), copyBuffers.Get().(*[copyBuffer]byte)
	defer copyBuffers.Put(buffer)
	// The wrapper hides a file's ReadFrom, which would allocate 32 KiB for every small content.
	n, err := io.CopyBuffer(struct{ io.Writer }{w}, r, buffer[:])
	return n, errors.Join(err, r.Close())
}

// Bytes reads the whole content into memory. It returns nil for an empty one.
func (c Content) Bytes() ([]byte, error) {
	if c.Size <= 0 {
		return nil, nil
	}
	b := bytes.NewBuffer(make([]byte, 0, c.Size))
	if _, err := c.WriteTo(b); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// Blob reads the content and returns its digest and size.
func (c Content) Blob() (jobs.Blob, error) {
	h := sha256.New()
	if _, err := c.WriteTo(h); err != nil {
		return jobs.Blob{}, err
	}
	return jobs.Blob{Digest: jobs.Digest(h.Sum(nil)), Size: c.Size}, nil
}

// Concatenate returns the parts as one Content. A reader opens each part when it reaches it, and skips empty ones.
func Concatenate(parts []Content) Content {
	c := Content{Open: func() (io.ReadCloser, error) { return &partsReader{parts: parts}, nil }}
	for _, p := range parts {
		c.Size += p.Size
	}
	return c
}

// partsReader reads contents one after the other, with one of them open at a time.
type partsReader struct {
	parts []Content // not opened yet
	open  io.ReadCloser
	left  int64 // bytes that open still has to supply
}

func (r *partsReader) Read(p []byte) (int, error) {
	for r.open == nil {
		if len(r.parts) == 0 {
			return 0, io.EOF
		}
		if next := r.parts[0]; next.Size > 0 {
			open, err := next.Open()
			if err != nil {
				return 0, err
			}
			r.open, r.left = open, next.Size
		}
		r.parts = r.parts[1:]
	}
	n, err := r.open.Read(p)
	r.left -= int64(n)
	switch ended := errors.Is(err, io.EOF); {
	case r.left < 0, ended && r.left > 0:
		return 0, jobs.Errorf(jobs.Corrupt, "a file changed its size while it was read")
	case !ended:
		return n, err
	}
	if err := r.Close(); n > 0 || err != nil {
		return n, err
	}
	return r.Read(p)
}

func (r *partsReader) Close() error {
	if r.open == nil {
		return nil
	}
	err := r.open.Close()
	r.open = nil
	return err
}
