package rpc

import (
	"net"
	"sync/atomic"
)

const (
	// writeBuffer is the most that gRPC writes at once. Connections share these buffers, so an idle one has none.
	writeBuffer = 128 << 10
	// tlsRecord is the most plaintext in a TLS record (RFC 8446, 5.1).
	tlsRecord = 16 << 10
)

// coalescer lies below TLS and sends the records of one large write together. crypto/tls would make a system call for each.
// It relies on crypto/tls to call Write from one goroutine at a time.
type coalescer struct {
	net.Conn
	expected atomic.Int64 // bytes to collect before the next write to Conn
	pending  *[]byte      // from chunkBuffers; nil: nothing is collected
}

// expect announces that TLS is about to encrypt so many bytes. Records are longer than their plaintext, so nothing is left
// unsent when the last one has been written.
func (c *coalescer) expect(plaintext int) {
	if plaintext > tlsRecord {
		c.expected.Store(int64(min(plaintext, writeBuffer)))
	}
}

// Write implements net.Conn.
func (c *coalescer) Write(record []byte) (int, error) {
	expected := c.expected.Load()
	if c.pending == nil {
		if expected == 0 {
			return c.Conn.Write(record)
		}
		c.pending = chunkBuffers.Get(0)
	}
	if *c.pending = append(*c.pending, record...); int64(len(*c.pending)) < expected {
		return len(record), nil
	}
	_, err := c.Conn.Write(*c.pending)
	chunkBuffers.Put(c.pending)
	c.pending = nil
	c.expected.Store(0)
	if err != nil {
		return 0, err
	}
	return len(record), nil
}
