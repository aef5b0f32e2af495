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
	"idlegrid/jobs"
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

// Replicate gives a blob, which must be in the local store for the job, to all the members at the same time and returns the
// verified receipts. This peer may be among the members. Once need of them have it, Replicate waits as long again for the others,
// and at least two seconds. Transfers that have begun by then continue in the background. When fewer than need have the blob, the
// error has the reasons, and is of kind Unavailable.
func (c *Client) Replicate(ctx context.Context, claim Claim, b jobs.Blob, to []peer.Member, need int) ([]record.Envelope, error) {
	return c.place(ctx, c.directly(header{claim: claim, blob: b}), to, len(to), need)
}

// Place is Replicate for a pack, program or input, and the members that should hold it. If too few of the first choices take it,
// or if they are silent or busy, the next are asked as well. Peers that were late a moment ago come last. An agent with room keeps
// one replica of a pack itself; see peer.PreferHolder. It needs peer.Needed receipts.
func (c *Client) Place(ctx context.Context, claim Claim, b jobs.Blob, members []peer.Member) ([]record.Envelope, error) {
	ranked := c.rankHolders(b, members)
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == c.self }); i >= 0 && claim.Kind == Pack && isHalfEmpty(c.store) {
		ranked = peer.PreferHolder(ranked, members[i])
	}
	return c.place(ctx, c.directly(header{claim: claim, blob: b}), ranked, peer.Copies, peer.Needed(members))
}

func (c *Client) rankHolders(b jobs.Blob, members []peer.Member) []peer.Member {
	return c.Health.SortForStoring(peer.Holders(b.Digest, members, 2*peer.Copies))
}

// route is a way to give one blob to members.
type route struct {
	header
	give func(context.Context, peer.Member) (record.Envelope, error)
	// grace returns how long the remaining members are waited for, from the time that the last needed one took.
	grace func(took time.Duration) time.Duration
}

func usualGrace(took time.Duration) time.Duration { return max(minGrace, took) }

// directly returns the route on which the bytes are sent from here.
func (c *Client) directly(h header) route {
	return route{header: h, grace: usualGrace, give: func(ctx context.Context, m peer.Member) (record.Envelope, error) { return c.giveTo(ctx, h, m) }}
}

// placement is the state of one call of place. One goroutine at a time uses it.
type placement struct {
	client       *Client
	route        route
	ctx          context.Context // of the transfers, which may outlive the call
	candidates   []*candidate    // the first choices, and then their substitutes
	copies, need int
	answers      chan answer
	transfers    int // without an answer
	receipts     []record.Envelope
	graceEnd     time.Time // zero until need is reached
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
	from    *candidate
	receipt record.Envelope
	err     error
}

// place gives a blob to the first of the ranked members, up to a number of copies, and to the next ones if need is at risk.
func (c *Client) place(ctx context.Context, way route, ranked []peer.Member, copies, need int) ([]record.Envelope, error) {
	if !c.store.Holds(way.claim.Job, way.blob.Digest) {
		return nil, notHere(way.blob.Digest)
	}
	transfers, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })
	defer detach()
	p := &placement{client: c, route: way, ctx: transfers, copies: min(copies, len(ranked)), need: need, answers: make(chan answer)}
	for _, m := range ranked {
		p.candidates = append(p.candidates, &candidate{member: m})
	}
	p.run()
	receipts, err := slices.Clone(p.receipts), p.failure()
	p.finish(func() { cancel(nil) })
	return receipts, err
}

// run returns when all copies exist, when the grace period has ended, or when no member is left to wait for.
func (p *placement) run() {
	check := time.NewTicker(checkEvery)
	defer check.Stop()
	for p.ask(); p.isWaiting(); p.ask() {
		select {
		case a := <-p.answers:
			p.record(a)
		case <-check.C:
		}
	}
}

func (p *placement) hasAllCopies() bool { return len(p.receipts) >= max(p.need, p.copies) }

func (p *placement) isWaiting() bool {
	if p.hasAllCopies() || !p.graceEnd.IsZero() && !time.Now().Before(p.graceEnd) {
		return false
	}
	busy := 0
	for _, c := range p.candidates {
		if c.refusals > 0 && !c.isDone {
			busy++
		}
	}
	return p.transfers > 0 || busy > 0 && len(p.receipts)+busy >= p.need && p.ctx.Err() == nil
}

// ask starts the transfers that are due. Each transfer that seems lost adds a substitute, because the next PC may be off too.
func (p *placement) ask() {
	now, lost := time.Now(), 0
	for _, c := range p.candidates {
		elapsed := now.Sub(c.askedAt)
		isSilent := elapsed-time.Duration(c.activeAt.Load()) >= nextAfter
		if c.cancel != nil && (isSilent || elapsed >= maxStall+substituteAfter*Patience(p.route.blob.Size)) {
			lost++
		}
	}
	expected, wanted := len(p.receipts)+p.transfers-lost, p.copies
	needsSubstitutes := expected < p.need
	if needsSubstitutes {
		wanted += lost
	}
	for i, c := range p.candidates {
		isFree := c.cancel == nil && !c.isDone && !now.Before(c.retryAt)
		if isFree && expected < wanted && (i < p.copies || needsSubstitutes) && p.ctx.Err() == nil {
			p.send(c)
			expected++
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
		receipt, err := p.route.give(ctx, c.member)
		p.answers <- answer{c, receipt, err}
	}()
}

func (p *placement) record(a answer) {
	c := a.from
	p.transfers--
	if c.refusals == 0 {
		c.busySince = time.Now()
	}
	c.cancel, c.err, c.isDone = nil, a.err, !IsBusy(a.err) || time.Since(c.busySince) > maxBusy
	if !c.isDone {
		c.retryAt = time.Now().Add(backoff(c.refusals))
		c.refusals++
	}
	if a.err != nil {
		return
	}
	if p.receipts = append(p.receipts, a.receipt); len(p.receipts) == p.need {
		p.graceEnd = time.Now().Add(p.route.grace(time.Since(c.askedAt)))
	}
}

// failure returns an error if too few members have the blob.
func (p *placement) failure() error {
	if len(p.receipts) >= p.need {
		return nil
	}
	var reasons error
	for _, c := range p.candidates {
		if c.err != nil {
			reasons = errors.Join(reasons, fmt.Errorf("%s: %w", c.member.ID.Short(), c.err))
		}
	}
	return jobs.Errorf(jobs.Unavailable, "blob %s is held by %d agents, %d are needed: %w",
		short(p.route.blob.Digest), len(p.receipts), p.need, cmp.Or(reasons, context.Cause(p.ctx), errNoHolder))
}

// finish lets the transfers that have begun continue in the background while copies are missing. It cancels the queued ones, so
// that a slow holder collects no backlog. Repair adds their copies later.
func (p *placement) finish(cancel func()) {
	for _, c := range p.candidates {
		if c.cancel == nil {
			continue
		}
		if p.client.Health.FailedToStore(c.member.ID); !c.hasBegun.Load() {
			c.cancel()
		}
	}
	drain := func(closing <-chan struct{}) {
		defer cancel()
		for p.transfers > 0 {
			if p.hasAllCopies() || !p.client.store.Holds(p.route.claim.Job, p.route.blob.Digest) {
				cancel()
			}
			select {
			case a := <-p.answers:
				p.record(a)
			case <-closing:
				cancel()
				closing = nil
			case <-time.After(checkEvery):
			}
		}
	}
	if p.transfers == 0 || p.hasAllCopies() || !p.client.background.start(drain) {
		cancel()
		drain(nil)
	}
}
