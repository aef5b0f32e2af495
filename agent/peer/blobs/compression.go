package blobs

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// fastLink, in bytes a second, is the speed from which a link gets plain chunks. It is a third of the encoder's speed on a slow core.
	fastLink = 32 << 20
	// A link's allowance stays between these bounds. The lower one keeps a short pause of a fast link from starting the encoder.
	maxAllowance = fastLink
	minAllowance = -fastLink / 4
	// maxGain is the highest ratio that counts for a network limit, which would otherwise not bound the CPU time for repetitive data.
	maxGain = 8
	// compressionHeader is the metadata key under which the receiver of a Put sends the name of its gridv1.Compression.
	compressionHeader = "idlegrid-compression"
	// headerTimeout is how long an upload waits for that header from a peer that has sent it before.
	headerTimeout = 2 * time.Second
)

// chunk is a part of a blob as a message carries it. One of the fields is set.
type chunk struct{ data, zstd []byte }

func (c chunk) wireSize() int { return len(c.data) + len(c.zstd) }

// weight returns the bytes that a chunk with so much content counts for network limits and the link's speed.
func (c chunk) weight(content int) int { return max(c.wireSize(), content/maxGain) }

// SetHighestNetworkLimit states the highest of the limits among which Set switches. Compression depends on that and not on the current
// limit, which would show peers whether the owner is present.
func (t *Throttle) SetHighestNetworkLimit(bytes int64) { t.isAlwaysSlow.Store(bytes < fastLink) }

// wantedCompression returns what this peer asks of its senders. They may not notice its limit, because buffers hide it.
func (t *Throttle) wantedCompression() gridv1.Compression {
	if t.isSlow() {
		return gridv1.Compression_COMPRESSION_ALWAYS
	}
	return gridv1.Compression_COMPRESSION_IF_SLOW
}

func (t *Throttle) isSlow() bool { return t != nil && t.isAlwaysSlow.Load() }

// link is the state that the transfers to one peer share. Its allowance is a token bucket of bytes, which fills at the rate fastLink
// while any of them waits for the network. Every chunk that is sent takes its content's size.
type link struct {
	lastWanted atomic.Int32 // the gridv1.Compression of the peer's latest answer to a Put

	mu        sync.Mutex // guards the fields below
	waiting   int        // transfers
	allowance float64
	updated   time.Time
}

// links has a link for each peer. The zero value is ready to use.
type links struct{ byPeer sync.Map }

func (l *links) to(peer jobs.KeyID) *link {
	value, _ := l.byPeer.LoadOrStore(peer, new(link))
	return value.(*link)
}

// update adds to the number of waiting transfers, and takes bytes from the allowance. It reports whether the allowance covered them.
func (l *link) update(waiting, bytes int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.waiting > 0 {
		l.allowance = min(l.allowance+now.Sub(l.updated).Seconds()*fastLink, maxAllowance)
	}
	l.waiting, l.updated, l.allowance = l.waiting+waiting, now, max(l.allowance-float64(bytes), minAllowance)
	return l.allowance >= 0
}

// receiver is the other end of a stream of chunks.
type receiver struct {
	link *link
	send func(chunk) error
	// wanted returns the compression that the receiver asks for. isSlow is the sender's own view of the link.
	wanted func(isSlow bool) gridv1.Compression
}

// encode returns the chunk for data, which it may overwrite. This is the only place that decides whether to compress.
func (r receiver) encode(data []byte, own *Throttle) (chunk, error) {
	isSlow := r.link.update(0, len(data)) || own.isSlow()
	if shouldCompress(r.wanted(isSlow), isSlow) {
		return encoder.compress(data)
	}
	return chunk{data: data}, nil
}

func shouldCompress(wanted gridv1.Compression, isSlow bool) bool {
	return wanted == gridv1.Compression_COMPRESSION_ALWAYS || wanted == gridv1.Compression_COMPRESSION_IF_SLOW && isSlow
}

// deliver passes a chunk with so much content through the throttle and sends it. The time counts as waiting for the link.
func (r receiver) deliver(p *pace, c chunk, content int) error {
	r.link.update(1, 0)
	defer r.link.update(-1, 0)
	for left := c.weight(content); left > 0; {
		turn := min(left, p.throttle.turnSize())
		if err := wait(p.ctx, p.throttle.networkLimiter(), turn); err != nil {
			return err
		}
		left -= turn
	}
	return awaitSend(p, r.send, c)
}

// receiverOfGet returns the caller of a Get.
func (l *link) receiverOfGet(req *gridv1.GetRequest, stream gridv1.Blobs_GetServer) receiver {
	isResumed := req.GetResume() > 0
	send := func(c chunk) error {
		reply := &gridv1.GetReply{Data: c.data, Zstd: c.zstd, Resumed: isResumed}
		isResumed = false
		return stream.Send(reply)
	}
	return receiver{link: l, send: send, wanted: func(bool) gridv1.Compression { return req.GetCompression() }}
}

// receiverOfPut returns the other end of a Put of size bytes. Its answer is in the stream's header, which an older peer sends only
// with its receipt, so chunks are plain until it arrives. An upload waits for it if the peer's previous answer would mean compression,
// unless the blob is too small to be worth a round trip. That answer alone is not enough, because the peer may have been downgraded.
func (l *link) receiverOfPut(stream gridv1.Blobs_PutClient, size int64) receiver {
	var wanted atomic.Int32
	answered := make(chan struct{})
	// This call ends gRPC's own retries of the stream. One would block the goroutine below on a mutex, which stops a simulation's clock.
	stream.Context()
	go func() {
		defer close(answered)
		if header, _ := stream.Header(); header != nil { // The error comes with the stream's reply too.
			wanted.Store(int32(compressionIn(header)))
			l.lastWanted.Store(wanted.Load())
		}
	}()
	mayWait := size >= minForwarded
	send := func(c chunk) error { return stream.Send(&gridv1.PutRequest{Data: c.data, Zstd: c.zstd}) }
	return receiver{link: l, send: send, wanted: func(isSlow bool) gridv1.Compression {
		if mayWait && shouldCompress(gridv1.Compression(l.lastWanted.Load()), isSlow) {
			mayWait = false
			select {
			case <-answered:
			case <-time.After(headerTimeout):
			}
		}
		return gridv1.Compression(wanted.Load())
	}}
}

func compressionIn(header metadata.MD) gridv1.Compression {
	if values := header.Get(compressionHeader); len(values) == 1 {
		return gridv1.Compression(gridv1.Compression_value[values[0]])
	}
	return gridv1.Compression_COMPRESSION_UNSPECIFIED
}
