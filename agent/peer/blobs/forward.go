package blobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// minForwarded is the size from which a blob is worth a second hop. A smaller one costs round trips, and hardly any bandwidth.
	minForwarded = 64 << 10
	// chainGrace lengthens the grace period of a chain, whose last transfer starts only when the one before it has ended.
	chainGrace = 3
	// storePause is how long a source gets to store a blob that it has just received.
	storePause = 500 * time.Millisecond
)

// Forwarding configures Forward.
type Forwarding struct {
	// Source is an agent that has the blob for the job already, or zero.
	Source jobs.AgentID
	// Sent, if set, is called once, as soon as the remaining transfers are between agents or have ended.
	Sent func()
	// Urgent means that units wait for this blob. A PC's rate limit makes a second hop slower than a second copy, so PCs then get
	// it directly, unless all of its copies would cross the link to one other subnet.
	Urgent bool
	// Uplink, if set, is shared by a series of calls. They send all copies directly once it has shown spare capacity.
	Uplink *Uplink
}

// Forward is Place for a coordinator, whose one link all inputs must pass. The holders form a chain: the first gets the bytes from
// here, and each further one fetches them from the one before it, so no machine sends them twice. A holder gets the bytes directly
// if that is faster, if its fetch fails, or if it is too old to fetch them.
func (c *Client) Forward(ctx context.Context, job jobs.JobID, b jobs.Blob, members []peer.Member, o Forwarding) ([]record.Envelope, error) {
	f := &chain{client: c, header: header{claim: For(job), blob: b}, uplink: cmp.Or(o.Uplink, new(Uplink)), sent: func() {}}
	if o.Sent != nil {
		f.sent = sync.OnceFunc(o.Sent)
	}
	defer f.sent()
	ranked := c.rankHolders(b, members)
	if b.Size < minForwarded || len(ranked) == 0 {
		return c.Place(ctx, For(job), b, members)
	}
	source := peer.Member{ID: o.Source}
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == o.Source }); i >= 0 {
		source = members[i]
	}
	f.plan(c.chainOrder(ranked[:min(peer.Copies, len(ranked))], source), o.Urgent && ranked[0].Class != peer.AlwaysOn)
	if !o.Source.IsZero() {
		f.offer(source)
	}
	return c.place(ctx, route{header: f.header, give: f.give, grace: f.grace}, ranked, peer.Copies, peer.Needed(members))
}

// chainOrder sorts holders so that a blob enters each subnet once. It starts in the subnet of the source, or else of this peer. A PC
// in use transfers slowly, so it ends the chain.
func (c *Client) chainOrder(holders []peer.Member, source peer.Member) []peer.Member {
	const inUse = 2 * peer.Copies
	position := func(m peer.Member) int {
		p := 2 + slices.IndexFunc(holders, func(other peer.Member) bool { return peer.SameSubnet(m, other) })
		if source.Address != "" && peer.SameSubnet(m, source) {
			p = 0
		} else if c.isInSubnet(m) {
			p = 1
		}
		if m.InUse() {
			p += inUse
		}
		return p
	}
	return slices.SortedStableFunc(slices.Values(holders), func(a, b peer.Member) int { return cmp.Compare(position(a), position(b)) })
}

func canFetch(m peer.Member) bool { return m.Revision >= peer.RevisionForward }

// chain is the state of one call of Forward.
type chain struct {
	client *Client
	header header
	uplink *Uplink
	hops   map[jobs.AgentID]hop // of the first choices
	// hasDirectHop is set if a holder gets the bytes from here although another one could supply them.
	hasDirectHop bool
	// onlyLastHopFetches is set if an urgent blob goes directly to all holders but the last. Units need not wait for that one.
	onlyLastHopFetches bool
	sent               func()

	mu      sync.Mutex    // guards sources
	sources []peer.Member // the agents that have the blob and can pass it on, in the order in which they got it
}

// hop is a holder's place in a chain.
type hop struct {
	isDirect     bool
	sharesSubnet bool            // with another holder
	after        <-chan struct{} // closed when the holder before it has settled; nil for the first
	settle       func()          // is called when this one has the blob, has failed, or is not worth waiting for
}

// plan links the holders in their order.
func (f *chain) plan(holders []peer.Member, prefersDirect bool) {
	f.hops = map[jobs.AgentID]hop{}
	var previous chan struct{}
	for i, m := range holders {
		isLastInRemoteSubnet := i == peer.Copies-1 && !f.client.isInSubnet(m) &&
			!slices.ContainsFunc(holders, func(other peer.Member) bool { return !peer.SameSubnet(m, other) })
		isDirect := !canFetch(m) || prefersDirect && !isLastInRemoteSubnet
		f.hasDirectHop = f.hasDirectHop || isDirect
		f.onlyLastHopFetches = f.onlyLastHopFetches || prefersDirect && !isDirect
		isNeighbour := func(other peer.Member) bool { return other.ID != m.ID && peer.SameSubnet(m, other) }
		settled := make(chan struct{})
		f.hops[m.ID] = hop{isDirect: isDirect, sharesSubnet: slices.ContainsFunc(holders, isNeighbour), after: previous, settle: sync.OnceFunc(func() { close(settled) })}
		if !m.InUse() {
			previous = settled
		}
	}
}

func (f *chain) grace(took time.Duration) time.Duration {
	if f.onlyLastHopFetches {
		return checkEvery // It is time enough for the last hop to begin.
	}
	return usualGrace(chainGrace * took)
}

// offer makes an agent that has the blob a source for the next holders.
func (f *chain) offer(source peer.Member) {
	f.mu.Lock()
	f.sources = append(f.sources, source)
	f.mu.Unlock()
	if !f.hasDirectHop && !f.uplink.hasSpareCapacity() {
		f.sent()
	}
}

// sourceFor returns the newest source in a holder's subnet, or else the newest of all, or zero.
func (f *chain) sourceFor(m peer.Member) (source jobs.AgentID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	isNeighbour := false
	for _, s := range f.sources {
		if same := peer.SameSubnet(s, m); same || !isNeighbour {
			source, isNeighbour = s.ID, same
		}
	}
	return source
}

// give gives the blob to one holder. The next holder does not wait for one that is silent or slow.
func (f *chain) give(ctx context.Context, m peer.Member) (receipt record.Envelope, err error) {
	own, isInChain := f.hops[m.ID]
	if !isInChain { // It stands in for a first choice.
		own = hop{isDirect: !canFetch(m), settle: func() {}}
	}
	defer own.settle()
	// The first holder fetches from Forwarding.Source in any case, because that agent's copy has come from here too.
	isDirect := func() bool { return own.isDirect || own.after != nil && f.uplink.hasSpareCapacity() }
	if own.after != nil && !isDirect() {
		if err := awaitTurn(ctx, own.after); err != nil {
			return receipt, err
		}
	}
	ctx, stop := afterSilence(ctx, nextAfter, own.settle)
	defer stop()
	var isSlow, isRateLimited atomic.Bool
	send := func(source jobs.AgentID, rates *holderRates) (record.Envelope, error) {
		h, began := f.header, time.Now()
		h.source, h.onProgress = source, func(p progress) {
			isRateLimited.Store(p.rateLimit > 0)
			if rates.lags(m, p.received, time.Since(began), own.sharesSubnet) || p.rateLimit > 0 && p.rateLimit < fairRate {
				isSlow.Store(true)
				own.settle()
			}
		}
		return f.client.giveTo(ctx, h, m)
	}
	source := f.sourceFor(m)
	fetches := !source.IsZero() && !isDirect()
	if fetches {
		receipt, err = send(source, &f.uplink.forwarded)
	}
	if !fetches || err != nil && ctx.Err() == nil {
		end := f.uplink.begin(f.header.blob.Size)
		receipt, err = send(jobs.AgentID{}, &f.uplink.direct)
		end(err == nil, isRateLimited.Load())
	}
	if err == nil && !isSlow.Load() && !m.InUse() {
		f.offer(m)
	}
	return receipt, err
}

// fetchForPut stores the blob of a Put that names a source instead of bringing the bytes.
func (s *Service) fetchForPut(ctx context.Context, h header) error {
	if s.o.Fetch == nil {
		return jobs.Errorf(jobs.Unsupported, "this peer fetches no blobs for others")
	}
	err := s.o.Fetch(ctx, h.claim, h.blob, h.source)
	if jobs.KindOf(err) != jobs.NotFound {
		return err
	}
	select {
	case <-time.After(storePause):
		return s.o.Fetch(ctx, h.claim, h.blob, h.source)
	case <-ctx.Done():
		return errors.Join(err, context.Cause(ctx))
	}
}
