package blobs

import (
	"cmp"
	"context"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"idlegrid/jobs/await"
)

const (
	// leastRate is the lowest bound in bytes a second, and the share of it that each served transfer needs.
	leastRate = 32 << 10
	// turnsPerSecond is how finely the transfers share the network's bound.
	turnsPerSecond = 32
)

// Throttle bounds how fast blobs and bulk records move through this peer, so that its owner's programs have the network and the
// disk. The zero Throttle and nil bound nothing.
type Throttle struct {
	network, disk atomic.Pointer[rate.Limiter] // nil: no bound
	written       atomic.Int64
	speed         linkSpeed
	isAlwaysSlow  atomic.Bool // even the highest network limit is below fastLink
}

// Written returns how many bytes of blobs were given to the disk so far.
func (t *Throttle) Written() int64 { return t.written.Load() }

// Set bounds the bytes a second of blobs that travel, both ways and all transfers together, and those that are written, or
// read to verify them. A bound below 32 KiB counts as that, and 0 as well; one of a TiB or more is none.
func (t *Throttle) Set(network, disk int64) {
	t.network.Store(limiterOf(network))
	t.disk.Store(limiterOf(disk))
}

// Lift removes the bounds. Who waits already goes on waiting.
func (t *Throttle) Lift() {
	t.network.Store(nil)
	t.disk.Store(nil)
}

const noBound = 1 << 40

// limiterOf lets a chunk through at once: it is the unit in which blobs travel.
func limiterOf(bytes int64) *rate.Limiter {
	if bytes >= noBound {
		return nil
	}
	return rate.NewLimiter(rate.Limit(max(bytes, leastRate)), chunkSize)
}

// NetworkLimit returns the network's bound in bytes a second, or 0 if there is none.
func (t *Throttle) NetworkLimit() int64 {
	if l := t.networkLimiter(); l != nil {
		return int64(l.Limit())
	}
	return 0
}

func (t *Throttle) networkLimiter() *rate.Limiter {
	if t == nil {
		return nil
	}
	return t.network.Load()
}

// Take counts bytes of other traffic against the network's bound. It takes turns with the transfers of blobs until the bytes may
// move, or for maxWait. The bytes that are left then delay later transfers instead, by at most maxDebt.
func (t *Throttle) Take(ctx context.Context, bytes int, maxWait time.Duration) error {
	const maxDebt = 2 * time.Second
	deadline := time.Now().Add(maxWait)
	for l := t.networkLimiter(); l != nil && bytes > 0; l = t.networkLimiter() {
		n, left := min(bytes, t.turnSize()), max(0, time.Until(deadline))
		delay := time.Duration((float64(n) - l.Tokens()) / float64(l.Limit()) * float64(time.Second))
		if delay <= left+maxDebt {
			now := time.Now()
			delay = l.ReserveN(now, n).DelayFrom(now)
		}
		if !await.Sleep(ctx, min(delay, left)) {
			return ctx.Err()
		}
		bytes -= n
	}
	return nil
}

// places is how many transfers at once have enough of the network's bound not to be given up by their other ends.
func (t *Throttle) places() int {
	l := t.networkLimiter()
	if l == nil {
		return maxTransfers
	}
	return min(maxTransfers, int(l.Limit()/leastRate))
}

// ownPlaces is how many transfers this peer begins at once. Each then gets more than twice the bytes that the stall rule demands.
func (t *Throttle) ownPlaces() int64 {
	const leastShare = 4 << 10 // bytes a second
	return cmp.Or(t.NetworkLimit(), noBound) / leastShare
}

// turnSize returns how many bytes a transfer moves before the others get their turn. With a low bound the turns are short, so that
// each of many transfers shows progress.
func (t *Throttle) turnSize() int {
	if limit := t.NetworkLimit(); limit > 0 {
		return int(min(max(limit/turnsPerSecond, minChunk), chunkSize))
	}
	return chunkSize
}

func (t *Throttle) diskLimit() *rate.Limiter {
	if t == nil {
		return nil
	}
	return t.disk.Load()
}

// wait waits until n bytes, a chunk at most, may move.
func wait(ctx context.Context, l *rate.Limiter, n int) error {
	if l == nil {
		return nil
	}
	return l.WaitN(ctx, min(n, chunkSize))
}

// paced is what is written of a blob, or verified, as fast as the disk's bound lets it be read.
type paced struct {
	io.Reader
	throttle *Throttle
	verified bool // nothing is written
}

// Read implements io.Reader.
func (p paced) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b[:min(len(b), chunkSize)])
	if p.throttle != nil && !p.verified {
		p.throttle.written.Add(int64(n))
	}
	// A write to the disk has no context; a chunk waits for seconds at most.
	werr := wait(context.Background(), p.throttle.diskLimit(), n)
	return n, cmp.Or(err, werr)
}
