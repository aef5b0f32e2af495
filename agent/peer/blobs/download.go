package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
)

const (
	// maxBusy is how long a transfer without progress keeps asking busy peers.
	maxBusy = 5 * time.Minute
	// busyLong is how long a download waits for a busy peer, rather than ask the coordinator or leave its subnet.
	busyLong = time.Minute
	// The pause before a busy peer is asked again doubles from busyPause to maxPause.
	busyPause = 250 * time.Millisecond
	maxPause  = 4 * time.Second
)

// retryPause returns the pause after a number of earlier pauses, with jitter.
func retryPause(pauses int) time.Duration {
	pause := backoff.Doubling{First: busyPause, Max: maxPause}.After(pauses)
	return pause + rand.N(pause)
}

// wanted is a blob to be read from peers.
type wanted struct {
	job  jobs.JobID
	blob jobs.Blob
	// take consumes the bytes from their start, and returns an error of kind Corrupt if they are not the blob's. It may be called
	// again after an error.
	take func(io.Reader) error
	// within, unless zero, is the stored blob in which the wanted bytes start at offset.
	within jobs.Digest
	offset int64
	meter  *meter // optional
	// mustAnnounce means that the subnet's tracker is asked before the first member outside the subnet; see neighbours.go.
	mustAnnounce bool
}

// errRestart ends a call of take whose bytes must be discarded.
var errRestart = errors.New("the download restarts at another peer")

// download is an io.Reader of a blob's unverified bytes. It asks the members in rounds. When its source fails or is slow, it
// resumes at the next one.
type download struct {
	client *Client
	ctx    context.Context
	wanted
	from     []peer.Member
	excluded []error // why members were removed from it
	begun    time.Time
	// predecessors are the neighbours whose downloads this one waits for, until it has a source outside the subnet.
	predecessors []peer.Member

	round  sourceRound
	rounds int
	source *source // nil between two
	err    error   // why no source is left

	position  int64     // bytes that take has read
	suppliers []*source // of those bytes
	// needsOneSupplier is set after bytes from several streams were wrong, so that the next wrong bytes identify their source.
	needsOneSupplier bool
	// furthest is the highest position at which a source was left after progress, and progressAt the time of that.
	furthest   int64
	progressAt time.Time
	speed      speed
}

// sourceRound is one pass over the members.
type sourceRound struct {
	queue        []peer.Member
	failures     []error
	mayExist     bool // not every failure was NotFound
	shouldRetry  bool // another round may succeed
	busy         bool // a member was busy or slow
	busyInSubnet bool // a member in this subnet was busy
	awaited      int  // predecessors that were busy, or slow while downloading the blob themselves
}

// read passes the blob to w.take until that accepts it. The error is take's own, or explains why no member supplied the blob.
func (c *Client) read(ctx context.Context, w wanted, from []peer.Member) error {
	d := &download{client: c, ctx: ctx, wanted: w, from: slices.Clone(from), begun: time.Now(), progressAt: time.Now()}
	d.beginRound()
	defer d.disconnect()
	for d.source != nil || d.connect() == nil {
		d.position, d.suppliers = 0, nil
		switch err := w.take(d); {
		case err == nil:
			return nil
		case d.err != nil:
			return d.err
		case errors.Is(err, errRestart):
		case jobs.KindOf(err) == jobs.Corrupt:
			d.reject(err)
		default:
			return err
		}
	}
	return d.err
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		if d.source == nil {
			if d.position == d.blob.Size {
				return 0, io.EOF // The source failed after the last byte.
			}
			if err := d.connect(); err != nil {
				return 0, err
			}
		}
		if d.position > 0 && d.mustRestartAt(d.source.member) {
			return 0, errRestart
		}
		if d.speed.isSlow(d.source, d.blob.Size, time.Since(d.begun)) {
			d.leaveSource(errSlow)
			continue
		}
		n, err := d.source.readAt(p, d.position)
		if last := len(d.suppliers) - 1; n > 0 && (last < 0 || d.suppliers[last] != d.source) {
			d.suppliers = append(d.suppliers, d.source)
		}
		if d.position += int64(n); err == nil || isEnd(err) {
			return n, err
		}
		d.leaveSource(err)
	}
	return 0, d.err
}

func (d *download) mustRestartAt(m peer.Member) bool {
	return d.needsOneSupplier && len(d.suppliers) > 0 && d.suppliers[0].member.ID != m.ID
}

// connect sets d.source to the next member that starts to send the blob, or sets and returns d.err. Each silent member adds a
// concurrent request, so that a search stays short in the evening, when many PCs are off before gossip shows it.
func (d *download) connect() error {
	h := hedge{client: d.client, since: time.Now(), results: make(chan *attempt)}
	for d.source == nil && d.err == nil {
		switch live, lost := h.count(); {
		case len(d.round.queue) > 0 && live < max(1, lost):
			d.askNext(&h)
		case live == 0 && (lost == 0 || d.mayRetry()):
			d.err = d.awaitNextRound()
		default:
			if a := h.next(checkEvery); a != nil {
				if d.source = a.source; a.err != nil {
					d.recordFailure(a.member, a.err)
				}
			}
		}
	}
	d.round.queue = append(d.round.queue, h.stop()...) // They are needed if the source fails.
	if d.source != nil && !d.client.isInSubnet(d.source.member) {
		d.predecessors = nil // They may now read from here.
	}
	return d.err
}

func (d *download) askNext(h *hedge) {
	m := d.round.queue[0]
	if d.mustAnnounce && !d.client.isInSubnet(m) && !d.skips(m) {
		d.mustAnnounce, d.predecessors = false, d.client.findPredecessors(d.ctx, arrivalKey{d.job, d.blob.Digest})
		d.from = slices.Concat(d.predecessors, slices.DeleteFunc(d.from, d.isPredecessor))
		d.round.queue = slices.Concat(d.predecessors, slices.DeleteFunc(d.round.queue, d.isPredecessor))
		return
	}
	if d.round.queue = d.round.queue[1:]; d.skips(m) || h.isAsking(m) {
		return
	}
	request := d.request()
	if request.Wait = d.isPredecessor(m); !d.mustRestartAt(m) {
		request.Resume = d.position
	}
	h.start(d.ctx, m, request, d.meter)
}

func (d *download) isPredecessor(m peer.Member) bool {
	return slices.ContainsFunc(d.predecessors, func(other peer.Member) bool { return other.ID == m.ID })
}

// hasWholeBlob also returns true if the member does not answer, because it is not worth waiting for either way.
func (d *download) hasWholeBlob(m peer.Member) bool {
	have, err := d.client.Have(d.ctx, d.job, []jobs.Blob{d.blob}, m)
	return err != nil || have[0]
}

func (d *download) mayRetry() bool { return d.round.shouldRetry && time.Since(d.progressAt) <= maxBusy }

// skips spares the coordinator, PCs that may be metered, and the link to other subnets, while a better source is only busy. One slow
// predecessor may be at fault itself. With two, the link is slow, and a third copy would slow it further.
func (d *download) skips(m peer.Member) bool {
	if m.ID == d.client.self || d.round.awaited >= 2 && !d.client.isInSubnet(m) && time.Since(d.progressAt) < maxBusy-busyLong {
		return true
	}
	isLastResort := m.Role == peer.Coordinator || m.Draining
	return time.Since(d.begun) <= busyLong && (d.round.busy && isLastResort || d.round.busyInSubnet && !d.client.isInSubnet(m))
}

func (d *download) beginRound() {
	d.round = sourceRound{queue: d.client.Health.SortForReading(slices.Clone(d.from)), failures: slices.Clone(d.excluded), mayExist: len(d.excluded) > 0}
}

// awaitNextRound pauses and begins a round, or returns the download's error.
func (d *download) awaitNextRound() error {
	r, kind := d.round, jobs.NotFound
	if r.mayExist {
		kind = jobs.Unavailable
	}
	if len(r.failures) == 0 {
		return jobs.Errorf(kind, "fetch blob %s: no peer is there that could have it", short(d.blob.Digest))
	}
	if !d.mayRetry() {
		return jobs.Errorf(kind, "fetch blob %s: none of %d peers gave it: %w", short(d.blob.Digest), len(r.failures), errors.Join(r.failures...))
	}
	report(d.ctx, waiting)
	if !await.Sleep(d.ctx, retryPause(d.rounds)) {
		return context.Cause(d.ctx)
	}
	d.rounds++
	d.beginRound()
	return nil
}

func (d *download) recordFailure(m peer.Member, err error) {
	if d.ctx.Err() != nil {
		d.err = context.Cause(d.ctx)
		return
	}
	if errors.Is(err, errStalled) {
		d.client.Health.TimedOut(m.ID)
	}
	if errors.Is(err, errMalformedChunk) { // Unlike wrong content, it cannot have come from the member's disk or its own source.
		d.client.Health.AddStrike(m.ID)
		d.exclude(m, err)
	}
	r := &d.round
	if jobs.KindOf(err) == jobs.Exhausted {
		r.busy, r.shouldRetry = true, true
		isSlow := errors.Is(err, errSlow) || d.isPredecessor(m) && IsBusy(err) // A PC without a free transfer has a low limit.
		r.busyInSubnet = r.busyInSubnet || !isSlow && !m.InUse() && d.client.isInSubnet(m)
		if d.isPredecessor(m) && (!isSlow || !d.hasWholeBlob(m)) {
			r.awaited++
		}
	}
	r.shouldRetry = r.shouldRetry || rpc.WorthRetrying(err, time.Since(d.progressAt))
	r.mayExist = r.mayExist || jobs.KindOf(err) != jobs.NotFound
	r.failures = append(r.failures, fmt.Errorf("%s: %w", m.ID.Short(), err))
}

// leaveSource handles a stream that has ended early. A source that made progress is asked again. That happens at once if it was
// the source that ended the stream, as it does when this end's throttle keeps it waiting, and for a predecessor, whose own source
// may have stalled.
func (d *download) leaveSource(err error) {
	m := d.source.member
	d.disconnect()
	d.recordFailure(m, err)
	if errors.Is(err, errSlow) {
		d.progressAt = time.Now()
	}
	if d.position < d.furthest+minProgress || d.position == d.blob.Size {
		return
	}
	d.furthest, d.progressAt, d.round.shouldRetry = d.position, time.Now(), true
	if jobs.KindOf(err) == jobs.Unavailable && (!errors.Is(err, errStalled) || d.isPredecessor(m)) {
		d.round.queue = slices.Insert(d.round.queue, 0, m)
	}
}

// reject handles bytes that were not the blob's. A peer gets a strike only if it sent all of them in one stream, and reported no
// error itself. It may otherwise have relayed another peer's bytes, or have had no chance to notice damage.
func (d *download) reject(err error) {
	last := d.source // nil if it has failed, which is recorded already
	d.disconnect()
	switch {
	case len(d.suppliers) > 1 && !d.needsOneSupplier:
		for _, s := range d.suppliers[:len(d.suppliers)-1] { // They broke off.
			d.client.Health.TimedOut(s.member.ID)
		}
		d.needsOneSupplier = true
		d.beginRound()
	case last != nil:
		if !slices.ContainsFunc(d.suppliers, func(s *source) bool { return s != last }) {
			d.client.Health.AddStrike(last.member.ID)
		}
		d.recordFailure(last.member, err)
		d.exclude(last.member, err)
	case len(d.suppliers) > 0:
		d.exclude(d.suppliers[0].member, err)
	}
	d.position, d.suppliers, d.furthest = 0, nil, 0
}

// exclude keeps a member out of later rounds.
func (d *download) exclude(m peer.Member, why error) {
	d.excluded = append(d.excluded, fmt.Errorf("%s: %w", m.ID.Short(), why))
	d.from = slices.DeleteFunc(d.from, func(other peer.Member) bool { return other.ID == m.ID })
}

func (d *download) disconnect() {
	if d.source != nil {
		d.source.close()
		d.source.in = nil // d.suppliers must not keep the stream's buffer.
		d.source = nil
	}
}
