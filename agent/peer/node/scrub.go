package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

const (
	// tendEvery is how often the blobs that are here are looked after.
	tendEvery = time.Minute
	// scrubAfter is when a blob is read again, and scrubRounds within how many rounds all would be that are due: a PC
	// that is on for eight hours in two days reads everything within a week, and at an even pace.
	scrubAfter  = 5 * 24 * time.Hour
	scrubRounds = 8 * 60
	// unreadableRest is how long what a disk does not give is left alone: each time it may stand still for many seconds.
	unreadableRest = time.Hour
	// abandonEvery is how often checkpoints are looked for that nobody will go on from.
	abandonEvery = time.Hour
)

// tender looks after the blobs that are here: it reads each within a week and fetches it again where it has rotted,
// lets go of copies that belong elsewhere by now and of checkpoints that nobody will go on from, and makes room on a
// disk that gets full. What a live job may need it lets go of only when two others say that they have it.
type tender struct {
	node      *Node
	abandoned time.Time // when checkpoints were looked at
	full      time.Time // when too little could go
	failed    time.Time // when what cannot be read was tried again

	mu     sync.Mutex    // guards rotten
	rotten []blobs.Entry // deleted, or not to be read, and to be fetched again
}

func (n *Node) keepBlobs(ctx context.Context) {
	if n.Identity().Caller().Role != peer.Agent {
		return // a coordinator keeps what it was given, until a blob comes that needs the room
	}
	t := &tender{node: n}
	t.measure()
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { // nothing else waits for a large blob on its way
		every(ctx, func() time.Duration {
			if n.Disk() == nil {
				t.restore(ctx)
			}
			return jitter(tendEvery)
		})
	})
	work.Go(func() { // nor for one that is read, also where nothing can be written: room may be all that the disk lacks
		for {
			select {
			case <-ctx.Done():
				return
			case <-n.freeable:
				t.full = time.Time{}
			case <-time.After(jitter(tendEvery)):
			}
			t.measure()
			t.makeRoom(ctx)
		}
	})
	t.later(ctx, func() {
		if n.Disk() == nil {
			t.round(ctx)
		}
	})
}

// later calls round after each tendEvery. At once others are not known yet.
func (t *tender) later(ctx context.Context, round func()) {
	first := true
	every(ctx, func() time.Duration {
		if !first {
			round()
		}
		first = false
		return jitter(tendEvery)
	})
}

// measure has blobs leave their owner enough of the disk, whatever the quota says.
func (t *tender) measure() {
	n := t.node
	if n.o.Free == nil {
		return
	}
	free, own, err := n.o.Free()
	if err != nil {
		n.log.Debug("cannot see how full the disk is", "err", err)
		return
	}
	used := n.Blobs.Usage().Bytes
	n.Blobs.SetDisk(max(1, used+free), max(1, used+own))
}

func (t *tender) round(ctx context.Context) {
	t.scrub(ctx)
	if now := time.Now(); now.Sub(t.abandoned) >= abandonEvery && !t.node.Clock().Off {
		t.abandoned = now
		if err := t.node.Blobs.Drop(blobs.Abandoned(t.node.Blobs.Entries(), now)); err != nil {
			t.node.log.Warn("cannot delete obsolete checkpoints", "err", err)
		}
	}
}

// scrub reads blobs that nobody has read for long.
func (t *tender) scrub(ctx context.Context) {
	n := t.node
	most := n.Blobs.Usage().Bytes / scrubRounds
	read := int64(0)
	again := time.Since(t.failed) >= unreadableRest
	for _, b := range n.Blobs.Unverified(time.Now().Add(-scrubAfter)) {
		if read > most || ctx.Err() != nil {
			return
		}
		e, here := n.Blobs.Entry(b.Digest)
		if here && e.Verified.IsZero() {
			if !again {
				t.lost(e)
				continue
			}
			t.failed = time.Now()
		}
		read += b.Size
		switch err := n.Blobs.Scrub(ctx, b.Digest); {
		case err == nil:
			t.trim(ctx, e)
		case ctx.Err() != nil:
			return
		case jobs.KindOf(err) != jobs.NotFound: // gone meanwhile
			n.log.Warn("a blob is corrupt or unreadable: fetching it again", "blob", b, "err", err)
			t.lost(e)
		}
	}
}

func (t *tender) lost(e blobs.Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.ContainsFunc(t.rotten, func(o blobs.Entry) bool { return o.Blob == e.Blob && slices.Equal(o.Claims, e.Claims) }) {
		t.rotten = append(t.rotten, e)
	}
}

// restore fetches what has rotted, as it was kept. What nobody gives is tried again while a live job needs it.
func (t *tender) restore(ctx context.Context) {
	n := t.node
	t.mu.Lock()
	rotten := t.rotten
	t.rotten = nil
	t.mu.Unlock()
	until := time.Now().Add(repairFor)
	for _, e := range rotten {
		left := e
		left.Claims = nil
		for _, h := range e.Claims {
			if n.Store.Runnable(h.Job) != nil || n.Store.Fetched(h.Job, e.Blob.Digest) {
				continue
			}
			err := n.repairs.spend(ctx, e.Blob.Size, until, func() error { return n.fetchCopy(ctx, h.Claim, e.Blob) })
			if err != nil {
				n.log.Debug("cannot fetch a blob again yet", "blob", e.Blob, "err", err)
				left.Claims = append(left.Claims, h)
			}
		}
		if len(left.Claims) > 0 {
			t.lost(left)
		}
	}
}

// trim lets go of a copy that belongs elsewhere by now, when all are there that should have one.
func (t *tender) trim(ctx context.Context, e blobs.Entry) {
	n := t.node
	members := n.Members()
	holders := peer.Holders(e.Blob.Digest, members, peer.Copies)
	if len(holders) < peer.Copies || slices.ContainsFunc(holders, n.isSelf) {
		return
	}
	defer n.Blobs.Doubt(e.Blob.Digest)()
	busy := n.o.Busy()
	for _, h := range e.Claims {
		if h.Kind != blobs.Input && h.Kind != blobs.Pack || slices.Contains(busy, h.Job) || n.Store.Runnable(h.Job) != nil {
			continue
		}
		if n.countHolders(ctx, h.Job, e.Blob, holders, len(holders)) < len(holders) {
			continue
		}
		if err := n.Blobs.Drop(func(d jobs.Digest, c blobs.Claim) bool { return d == e.Blob.Digest && c == h.Claim }); err != nil {
			n.log.Warn("cannot remove a blob that belongs elsewhere", "blob", e.Blob, "err", err)
		}
	}
}
