package wire

// TailSize is how much of the end of standard error an outcome keeps beyond the limit.
const TailSize = 64 << 10

// Tail keeps the end of a stream. It keeps one byte more than TailSize, which shows that the stream was longer.
type Tail struct{ buf []byte }

// Append adds b to the stream.
func (t *Tail) Append(b []byte) {
	if len(t.buf) > 2*TailSize {
		t.buf = append(t.buf[:0], t.Bytes()...)
	}
	t.buf = append(t.buf, end(b)...)
}

// Bytes returns the end of the stream. It is valid until the next Append.
func (t *Tail) Bytes() []byte { return end(t.buf) }

func end(b []byte) []byte { return b[max(0, len(b)-TailSize-1):] }
