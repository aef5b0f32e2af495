package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/jobs"
)

// One rule ends a transfer: it has stalled when it has waited maxStall for the other end, and less than minProgress bytes have
// moved meanwhile. The minimum keeps a peer from holding a place with a byte now and then. The time covers connecting and the
// receiver's fsync. A compressed chunk counts with its content, or else compression would end a transfer whose source is slow.
const (
	maxStall    = 20 * time.Second
	minProgress = 32 << 10
)

// The receiver sees only whole messages. They start small, and grow up to chunkSize while each takes less than messageTime. Buffers
// take the first bufferedBytes at once on any link, so those show nothing.
const (
	chunkSize     = 256 << 10
	firstChunk    = 2 * minChunk
	minChunk      = minProgress / 2
	messageTime   = time.Second
	bufferedBytes = 256 << 10
)

var errStalled = jobs.Errorf(jobs.Unavailable, "the transfer has stalled")

// meter measures the receiving end of a transfer.
type meter struct {
	received atomic.Int64 // bytes of the blob that have passed the throttle
	net      atomic.Int64 // nanoseconds spent waiting for the stream
}

// pace applies the stall rule and the throttle to one end of a stream. A gRPC stream has no deadline for one message, so the
// steps that block on it run in a second goroutine. After a stall, that step ends only with the stream: the caller must
// return from the handler, or cancel the stream's context.
type pace struct {
	ctx      context.Context // of the stream
	throttle *Throttle       // of this end
	meter    *meter
	began    time.Time    // zero unless this end began the transfer
	steps    chan func()  // nil until the first
	moved    atomic.Int64 // bytes of the blob that this end has sent or received
	weight   int64        // of their chunks

	mu       sync.Mutex // guards the fields below
	credit   int64      // bytes since the stall timeout last restarted
	left     time.Duration
	stepTime time.Time // when left was last updated during a step; zero between steps
}

func newPace(ctx context.Context, t *Throttle) *pace {
	return &pace{ctx: ctx, throttle: t, meter: new(meter), left: maxStall}
}

// newCallerPace is newPace for the end that begins a transfer, which measures its link.
func newCallerPace(ctx context.Context, t *Throttle) *pace {
	p := newPace(ctx, t)
	p.began = time.Now()
	return p
}

// count adds a chunk that holds so many bytes of the blob.
func (p *pace) count(c chunk, content int) {
	p.moved.Add(int64(content))
	if p.weight += int64(c.weight(content)); !p.began.IsZero() && p.throttle != nil {
		p.throttle.speed.measure(p.weight, time.Since(p.began))
	}
}

// advance counts bytes that have moved. Any goroutine may call it.
func (p *pace) advance(bytes int64) {
	report(p.ctx, running)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.credit += bytes; p.credit < minProgress {
		return
	}
	p.credit, p.left = 0, maxStall
	if !p.stepTime.IsZero() {
		p.stepTime = time.Now()
	}
}

// setWaiting starts or stops the clock of the stall rule, which runs only while this end waits for the other. It returns the time
// until the transfer stalls.
func (p *pace) setWaiting(isWaiting bool) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.stepTime.IsZero() {
		p.left -= time.Since(p.stepTime)
	}
	if p.stepTime = (time.Time{}); isWaiting {
		p.stepTime = time.Now()
	}
	return p.left
}

// start passes a step to the second goroutine, which ends with the stream. A new one for each message would have to grow its
// stack each time.
func (p *pace) start(step func()) {
	if p.steps == nil {
		p.steps = make(chan func())
		go func() {
			for {
				select {
				case step := <-p.steps:
					step()
				case <-p.ctx.Done():
					return
				}
			}
		}()
	}
	select {
	case p.steps <- step:
	case <-p.ctx.Done():
	}
}

// awaitStep runs a step and returns its result, or errStalled. The step then keeps running, so it must return its result instead
// of writing to the caller's variables, and no other step may follow.
func awaitStep[T any](p *pace, step func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	p.start(func() {
		value, err := step()
		done <- result{value, err}
	})
	var zero T
	defer p.setWaiting(false)
	for left := p.setWaiting(true); left > 0; left = p.setWaiting(true) {
		select {
		case r := <-done:
			return r.value, r.err
		case <-p.ctx.Done():
			return zero, context.Cause(p.ctx)
		case <-time.After(left):
		}
	}
	return zero, fmt.Errorf("%w: no progress for %v after %d bytes", errStalled, maxStall, p.moved.Load())
}

// awaitSend is awaitStep for sending one message.
func awaitSend[M any](p *pace, send func(M) error, message M) error {
	_, err := awaitStep(p, func() (struct{}, error) { return struct{}{}, send(message) })
	return err
}

// isEnd reports whether a stream has ended regularly. The error of a lost connection may wrap io.EOF too.
func isEnd(err error) bool { return err == io.EOF } //nolint:errorlint // See above.

// incoming reads a stream of data messages as bytes.
type incoming struct {
	pace *pace
	// next blocks on the stream, and returns io.EOF after the last message. It may put the chunk into buffer.
	next   func(buffer []byte) (chunk, error)
	buffer *[chunkSize]byte // from buffers; nil before the first message
	rest   []byte
	err    error // why the stream ended, io.EOF included
}

// Read implements io.Reader.
func (r *incoming) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if r.fill(); r.err != nil {
			return 0, r.err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// fill receives the next message into r.rest, or sets r.err.
func (r *incoming) fill() {
	if r.err != nil {
		return
	}
	if r.buffer == nil {
		r.buffer = buffers.Get().(*[chunkSize]byte)
	}
	if r.rest, r.err = r.receive(); isEnd(r.err) { // After another error, a step may still write to the buffer.
		buffers.Put(r.buffer)
	}
}

func (r *incoming) receive() ([]byte, error) {
	p, asked := r.pace, time.Now()
	c, err := awaitStep(p, func() (chunk, error) { return r.next(r.buffer[:0]) })
	if err != nil {
		return nil, err
	}
	p.meter.net.Add(int64(time.Since(asked)))
	data, err := r.decode(c)
	if err != nil {
		return nil, err
	}
	p.count(c, len(data))
	for weight, content := int64(c.weight(len(data))), int64(len(data)); weight > 0; {
		turn := min(weight, int64(p.throttle.turnSize()))
		if err := wait(p.ctx, p.throttle.networkLimiter(), int(turn)); err != nil {
			return nil, err
		}
		passed := content * turn / weight
		p.meter.received.Add(passed)
		p.advance(passed)
		weight, content = weight-turn, content-passed
	}
	return data, nil
}

// decode returns a chunk's content. A compressed chunk may be in r.buffer, so another buffer takes the content and replaces that.
func (r *incoming) decode(c chunk) ([]byte, error) {
	switch {
	case c.wireSize() == 0:
		return nil, jobs.Errorf(jobs.Invalid, "a message without data")
	case len(c.zstd) == 0:
		return c.data, nil
	case len(c.data) > 0:
		return nil, jobs.Errorf(jobs.Corrupt, "%w: the message has plain data too", errMalformedChunk)
	}
	defer buffers.Put(r.buffer)
	r.buffer = buffers.Get().(*[chunkSize]byte)
	return decompress(c.zstd, r.buffer)
}

// sendChunks cuts the size bytes of r into messages. A chunk is valid until to.send returns.
func sendChunks(p *pace, r io.Reader, size int64, to receiver) error {
	whole := buffers.Get().(*[chunkSize]byte)
	var onWire int64
	for next := firstChunk; p.moved.Load() < size; {
		began := time.Now()
		// The first chunks pass any limit at once. Their size must not depend on it, or a small read would show the owner's presence.
		data := whole[:min(size-p.moved.Load(), int64(min(next, max(p.throttle.turnSize(), firstChunk))))]
		_, err := io.ReadFull(r, data)
		if errors.Is(err, io.EOF) || err == io.ErrUnexpectedEOF { //nolint:errorlint // A wrapped one is the error of r itself.
			return jobs.Errorf(jobs.Corrupt, "the blob ends before its %d bytes", size)
		}
		if err != nil {
			return err
		}
		c, err := to.encode(data, p.throttle)
		if err != nil {
			return err
		}
		if err := to.deliver(p, c, len(data)); err != nil {
			return err
		}
		p.count(c, len(data))
		p.advance(int64(len(data)))
		onWire += int64(c.wireSize())
		// The next chunk may not shrink, so one that has shrunk to almost nothing must not make it large.
		next = nextChunk(min(len(data), maxGain*c.wireSize()), time.Since(began), onWire)
	}
	buffers.Put(whole) // Not after an error: a send that timed out may still read it.
	return nil
}

// nextChunk returns the size of the message after one that took some time to read and send.
func nextChunk(last int, took time.Duration, sent int64) int {
	growth := min(2, messageTime.Seconds()/took.Seconds())
	most := int(min(max(sent-bufferedBytes, firstChunk), chunkSize))
	return min(max(int(float64(last)*growth), minChunk), most)
}
