package rpc

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"testing"
)

type recordingConn struct {
	net.Conn
	writes [][]byte
	err    error
}

func (c *recordingConn) Write(p []byte) (int, error) {
	c.writes = append(c.writes, slices.Clone(p))
	return len(p), c.err
}

func TestCoalescerLeavesNothingUnsent(t *testing.T) {
	const overhead = 22 // of a TLS 1.3 record
	for size, wantWrites := range map[int]int{1: 1, tlsRecord: 1, 3 * tlsRecord: 1, 3*tlsRecord + 1: 2, writeBuffer: 1, writeBuffer + 2*tlsRecord: 3} {
		below := &recordingConn{}
		c := &coalescer{Conn: below}
		var want []byte
		for range 2 {
			c.expect(size)
			for left := size; left > 0; left -= tlsRecord {
				record := bytes.Repeat([]byte{byte(len(want))}, min(left, tlsRecord)+overhead)
				if n, err := c.Write(record); n != len(record) || err != nil {
					t.Fatalf("wrote %d of %d bytes: %v", n, len(record), err)
				}
				want = append(want, record...)
			}
			if got := slices.Concat(below.writes...); !bytes.Equal(got, want) {
				t.Fatalf("%d bytes: %d arrived, want %d", size, len(got), len(want))
			}
		}
		if len(below.writes) != 2*wantWrites {
			t.Errorf("twice %d bytes took %d writes, want %d", size, len(below.writes), 2*wantWrites)
		}
	}
}

func TestCoalescerReportsAFailedWrite(t *testing.T) {
	c := &coalescer{Conn: &recordingConn{err: net.ErrClosed}}
	c.expect(2 * tlsRecord)
	_, first := c.Write(make([]byte, tlsRecord))
	if _, last := c.Write(make([]byte, tlsRecord)); first != nil || !errors.Is(last, net.ErrClosed) {
		t.Errorf("errors %v and %v", first, last)
	}
}
