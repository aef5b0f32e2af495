package connection

import (
	"io"
	"sync/atomic"
)

// Meter counts the bytes of transfers, for a display of their progress. The zero value is ready for concurrent use.
type Meter struct{ done, total atomic.Int64 }

// Bytes returns how many bytes have moved, and how many will have when the known transfers have ended.
func (m *Meter) Bytes() (done, total int64) { return m.done.Load(), m.total.Load() }

// Transfer counts one blob for a Meter. Only one goroutine at a time may use it.
type Transfer struct {
	meter       *Meter
	size, moved int64
}

// Expect announces a transfer. The caller calls End, however the transfer turns out.
func (m *Meter) Expect(size int64) *Transfer {
	m.total.Add(size)
	return &Transfer{meter: m, size: size}
}

// Write counts bytes.
func (t *Transfer) Write(p []byte) (int, error) {
	t.moveTo(min(t.moved+int64(len(p)), t.size))
	return len(p), nil
}

func (t *Transfer) moveTo(moved int64) {
	t.meter.done.Add(moved - t.moved)
	t.moved = moved
}

// Restart returns the writer that counts a new attempt.
func (t *Transfer) Restart() io.Writer {
	t.moveTo(0)
	return t
}

// End counts the transfer as complete.
func (t *Transfer) End() { t.moveTo(t.size) }
