package blobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
)

const (
	// minGrace is the least time for which a placement waits for the remaining holders once enough have the blob.
	minGrace = 2 * time.Second
	// nextAfter is how long a holder may be silent before a substitute is asked too. In the evening, many PCs are off before
	// gossip shows it.
	nextAfter = 5 * time.Second
	// substituteAfter is how many times the blob's Patience a holder may take before a substitute is asked too. Otherwise a peer
	// that barely makes progress could delay a blob for hours.
	substituteAfter = 4
	// checkEvery is how often a placement checks its transfers.
	checkEvery = 250 * time.Millisecond
)

// Patience is the time that a blob takes at 64 KiB/s, an eighth of the default limit of a PC in use. It is for deciding when to
// try something else as well. Use WithStallTimeout to decide when to give up.
func Patience(size int64) time.Duration { return time.Duration(size/(64<<10)) * time.Second }

var errNoHolder = errors.New("no agent is here that could hold it")

// Place gives a pack, program or input from the local store to the members that should hold it, and returns the verified receipts.
// If too few of the first choices take it, or if they are silent or busy, the next are asked as well. Peers that were late a moment
// ago come last. An agent with room keeps one replica of a pack itself; see peer.PreferHolder.
// Once peer.Needed members have the blob, Place waits as long again for the others, and at least two seconds. Transfers that have
// begun by then continue in the background. With too few receipts, the error has the reasons, and is of kind Unavailable.
func (c *Client) Place(ctx context.Context, claim Claim, b jobs.Blob, members []peer.Member) ([]record.Envelope, error) {
	ranked := c.rankHolders(b, members)
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == c.self }); i >= 0 && claim.Kind == Pack && isHalfEmpty(c.store) {
		ranked = peer.PreferHolder(ranked, members[i])
	}
	g := goal{ranked: ranked, copies: peer.Copies, need: peer.Needed(members), grace: usualGrace}
	return c.placeBlob(ctx, header{claim: claim, blob: b}, c.giveTo, g)
}

func (c *Client) rankHolders(b jobs.Blob, members []peer.Member) []peer.Member {
	return c.Health.SortForStoring(peer.Holders(b.Digest, members, 2*peer.Copies))
}

// goal describes the holders that a placement should get.
type goal struct {
	ranked []peer.Member // the first choices, and then their substitutes
	copies int           // the number of first choices
	need   int           // With fewer holders, the placement fails.
	spare  int           // Substitutes are asked while fewer than need+spare holders are expected.
	// grace returns how long the remaining members are waited for, from the time that the last needed one took.
	grace func(took time.Duration) time.Duration
}

func usualGrace(took time.Duration) time.Duration { return max(minGrace, took) }

// payload is the data of a placement: one blob, or the parts of a checkpoint.
type payload struct {
	name        string // for errors
	hedges      bool   // A holder that is silent, or overdue for the size, gets a substitute before it has failed.
	size        int64
	give        func(context.Context, peer.Member) ([]record.Envelope, error)
	busyTimeout time.Duration // how long a busy member is asked again
	// isWanted, if set, lets transfers continue in the background for as long as it returns true.
	isWanted func() bool
}

// placeBlob is place for one blob of the local store.
func (c *Client) placeBlob(
	ctx context.Context, h header, give func(context.Context, header, peer.Member) (record.Envelope, error), g goal,
) ([]record.Envelope, error) {
	isHere := func() bool { return c.store.Holds(h.claim.Job, h.blob.Digest) }
	if !isHere() {
		return nil, notHere(h.blob.Digest)
	}
	return c.place(ctx, g, payload{
		name: "blob " + short(h.blob.Digest), hedges: true, size: h.blob.Size, busyTimeout: maxBusy, isWanted: isHere,
		give: func(ctx context.Context, m peer.Member) ([]record.Envelope, error) {
			receipt, err := give(ctx, h, m)
			return []record.Envelope{receipt}, err
		},
	})
}

// placement is the state of one call of place. One goroutine at a time uses it.
type placement struct {
	goal
	payload
	client      *Client
	ctx         context.Context // of the transfers, which may outlive the call
	candidates  []*candidate    // in the order of ranked
	answers     chan answer
	transfers   int // without an answer
	holders     int
	receipts    []record.Envelope
	graceStart  time.Time     // when need was reached, or a substitute was asked after that
	gracePeriod time.Duration // zero until need is reached
}

// candidate is a member that may get the blob.
type candidate struct {
	member             peer.Member
	cancel             context.CancelFunc // of its transfer; nil without one
	askedAt            time.Time
	activeAt           atomic.Int64 // the transfer's last activity, in nanoseconds since askedAt
	hasBegun           atomic.Bool
	isDone             bool // it has the blob, or will not take it
	refusals           int  // because it was busy
	busySince, retryAt time.Time
	err                error
}

type answer struct {
	from     *candidate
	receipts []record.Envelope
	err      error
}

// place gives a payload to its holders, and returns their receipts.
func (c *Client) place(ctx context.Context, g goal, data payload) ([]record.Envelope, error) {
	transfers, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })
	defer detach()
	g.copies = min(g.copies, len(g.ranked))
	p := &placement{goal: g, payload: data, client: c, ctx: transfers, answers: make(chan answer)}
	for _, m := range g.ranked {
		p.candidates = append(p.candidates, &candidate{member: m})
	}
	p.run()
	receipts, err := slices.Clone(p.receipts), p.failure()
	stop := func() { cancel(nil) }
	if p.isWanted == nil || !p.continueInBackground(stop) {
		p.abort(stop)
	}
	return receipts, err
}

// run returns when all copies exist, when the grace period has ended, or when no member is left to wait for.
func (p *placement) run() {
	check := time.Tick(checkEvery)
	for p.ask(); p.isWaiting(); p.ask() {
		select {
		case a := <-p.answers:
			p.record(a)
		case <-check:
		}
	}
}

func (p *placement) hasAllCopies() bool { return p.holders >= max(p.need, p.copies) }

func (p *placement) isGraceOver() bool {
	return p.gracePeriod > 0 && time.Since(p.graceStart) >= p.gracePeriod
}

func (p *placement) isWaiting() bool {
	if p.hasAllCopies() || p.isGraceOver() {
		return false
	}
	busy := lists.Count(p.candidates, func(c *candidate) bool { return c.refusals > 0 && !c.isDone })
	return p.transfers > 0 || busy > 0 && p.holders+busy >= p.need && p.ctx.Err() == nil
}

// ask starts the transfers that are due. While need is at risk, each transfer that seems lost adds a further substitute, because
// the next PC may be off too.
func (p *placement) ask() {
	now, lost := time.Now(), 0
	for _, c := range p.candidates {
		elapsed := now.Sub(c.askedAt)
		isSilent := elapsed-time.Duration(c.activeAt.Load()) >= nextAfter
		isOverdue := elapsed >= maxStall+substituteAfter*Patience(p.size)
		if c.cancel != nil && (p.isGraceOver() || p.hedges && (isSilent || isOverdue)) {
			lost++
		}
	}
	expected, wanted := p.holders+p.transfers-lost, p.copies
	needsSubstitutes := expected < p.need+p.spare
	if expected < p.need {
		wanted += lost
	}
	for i, c := range p.candidates {
		isFree := c.cancel == nil && !c.isDone && !now.Before(c.retryAt)
		if isFree && expected < wanted && (i < p.copies || needsSubstitutes) && p.ctx.Err() == nil {
			p.send(c)
			expected++
			if i >= p.copies && c.refusals == 0 {
				p.graceStart = now
			}
		}
	}
}

func (p *placement) send(c *candidate) {
	ctx, cancel := context.WithCancel(p.ctx)
	now := time.Now()
	c.cancel, c.askedAt = cancel, now
	c.activeAt.Store(0)
	c.hasBegun.Store(false)
	ctx = observed(ctx, func(a activity) {
		c.activeAt.Store(int64(time.Since(now)))
		c.hasBegun.Store(a == running)
	})
	p.transfers++
	go func() {
		defer cancel()
		receipts, err := p.give(ctx, c.member)
		p.answers <- answer{c, receipts, err}
	}()
}

func (p *placement) record(a answer) {
	c := a.from
	p.transfers--
	if c.refusals == 0 {
		c.busySince = time.Now()
	}
	busyFor := time.Since(c.busySince)
	c.cancel, c.err, c.isDone = nil, a.err, !rpc.WorthRetrying(a.err, busyFor) || busyFor > p.busyTimeout
	if !c.isDone {
		c.retryAt = time.Now().Add(retryPause(c.refusals))
		c.refusals++
	}
	if a.err != nil {
		return
	}
	p.receipts = append(p.receipts, a.receipts...)
	if p.holders++; p.holders == p.need {
		p.graceStart, p.gracePeriod = time.Now(), p.grace(time.Since(c.askedAt))
	}
}

// failure returns an error if too few members have the blob.
func (p *placement) failure() error {
	if p.holders >= p.need {
		return nil
	}
	var reasons error
	for _, c := range p.candidates {
		if c.err != nil {
			reasons = errors.Join(reasons, fmt.Errorf("%s: %w", c.member.ID.Short(), c.err))
		}
	}
	return jobs.Errorf(jobs.Unavailable, "%s is held by %d agents, %d are needed: %w",
		p.name, p.holders, p.need, cmp.Or(reasons, context.Cause(p.ctx), errNoHolder))
}

// abort cancels the remaining transfers, and waits for them.
func (p *placement) abort(cancel func()) {
	cancel()
	for p.transfers > 0 {
		p.record(<-p.answers)
	}
}

// continueInBackground lets the transfers that have begun continue while copies are missing, and reports whether any do. It cancels
// the queued ones, so that a slow holder collects no backlog. Repair adds their copies later.
func (p *placement) continueInBackground(cancel func()) bool {
	for _, c := range p.candidates {
		if c.cancel == nil {
			continue
		}
		if p.client.Health.FailedToStore(c.member.ID); !c.hasBegun.Load() {
			c.cancel()
		}
	}
	isUseful := func() bool { return p.transfers > 0 && !p.hasAllCopies() && p.isWanted() }
	return isUseful() && p.client.background.start(func(closing <-chan struct{}) {
		defer p.abort(cancel)
		for isUseful() {
			select {
			case a := <-p.answers:
				p.record(a)
			case <-closing:
				return
			case <-time.After(checkEvery):
			}
		}
	})
}
