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
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
)

const (
	// minForwarded is the size from which a blob is worth a second hop. A smaller one costs round trips, and hardly any bandwidth.
	minForwarded = 64 << 10
	// smallPool is the number of PCs that fill a gigabit link at their default limit.
	smallPool = 14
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
	// Urgent means that units wait for this blob.
	Urgent bool
}

// Forward is Place for a coordinator, whose one link all inputs must pass. The holders form a chain: the first gets the bytes from
// here, and each further one fetches them from the one before it, so no machine sends them twice. A holder gets the bytes directly
// if prefersDirect applies, or if its fetch fails.
func (c *Client) Forward(ctx context.Context, job jobs.JobID, b jobs.Blob, members []peer.Member, o Forwarding) ([]record.Envelope, error) {
	f := &chain{client: c, isUrgent: o.Urgent, sent: func() {}}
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
	holders := c.chainOrder(ranked[:min(peer.Copies, len(ranked))], source)
	direct := prefersDirect(holders, members, o.Urgent)
	f.plan(holders, direct, o)
	if !o.Source.IsZero() {
		f.offer(source)
	}
	grace := func(took time.Duration) time.Duration {
		if f.hasSkipped.Load() || o.Urgent && direct && !f.hops[holders[len(holders)-1].ID].isDirect {
			return checkEvery // The last transfer is not worth waiting for. This is time enough for it to begin.
		}
		return usualGrace(chainGrace * took)
	}
	return c.placeBlob(ctx, header{claim: For(job), blob: b}, f.give, goal{ranked: ranked, copies: peer.Copies, need: peer.Needed(members), grace: grace})
}

// prefersDirect reports whether to send several copies from here. A PC's limit counts both directions, so a chain of PCs is slow.
// That matters if units wait for the blob, or if the whole pool takes less than the coordinator can send.
func prefersDirect(holders, members []peer.Member, isUrgent bool) bool {
	if isUrgent {
		return !slices.ContainsFunc(holders, isAlwaysOn)
	}
	agents := slices.DeleteFunc(slices.Clone(members), func(m peer.Member) bool { return !m.Eligible() })
	return len(agents) <= smallPool && !slices.ContainsFunc(agents, isAlwaysOn)
}

func isAlwaysOn(m peer.Member) bool { return m.Class == peer.AlwaysOn }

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

// chain is the state of one call of Forward.
type chain struct {
	client   *Client
	isUrgent bool
	hops     map[jobs.AgentID]hop // of the first choices
	// hasDirectHop is set if a holder gets the bytes from here although another one could supply them.
	hasDirectHop bool
	hasSkipped   atomic.Bool // a holder was silent or overdue
	sent         func()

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

// plan links the holders in their order. With direct, they get the blob from here, with two exceptions: the first one uses a source
// that exists already, and an urgent blob crosses the link to another subnet at most twice.
func (f *chain) plan(holders []peer.Member, direct bool, o Forwarding) {
	f.hops = map[jobs.AgentID]hop{}
	var previous chan struct{}
	for i, m := range holders {
		inSubnet := len(slices.DeleteFunc(slices.Clone(holders), func(other peer.Member) bool { return !peer.SameSubnet(m, other) }))
		isLastOverLink := o.Urgent && i == peer.Copies-1 && inSubnet == peer.Copies && !f.client.isInSubnet(m)
		fetches := !direct || i == 0 && !o.Source.IsZero() || isLastOverLink
		settled := make(chan struct{})
		f.hops[m.ID] = hop{isDirect: !fetches, sharesSubnet: inSubnet > 1, after: previous, settle: sync.OnceFunc(func() { close(settled) })}
		f.hasDirectHop = f.hasDirectHop || !fetches
		if !m.InUse() {
			previous = settled
		}
	}
}

// offer makes an agent that has the blob a source for the next holders.
func (f *chain) offer(source peer.Member) {
	f.mu.Lock()
	f.sources = append(f.sources, source)
	f.mu.Unlock()
	if !f.hasDirectHop {
		f.sent()
	}
}

// sourceFor returns the newest source in a holder's subnet, or else the newest of all, or zero.
func (f *chain) sourceFor(m peer.Member) (source peer.Member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	isNeighbour := false
	for _, s := range f.sources {
		if same := peer.SameSubnet(s, m); same || !isNeighbour {
			source, isNeighbour = s, same
		}
	}
	return source
}

// isGateway reports whether the next holders must wait for a transfer however slow it is, because theirs would cross the same link:
// the one from the coordinator to an always-on agent, or the one into their subnet. An urgent blob may enter a subnet twice instead.
func (f *chain) isGateway(m, source peer.Member) bool {
	if source.ID.IsZero() {
		return isAlwaysOn(m) || f.hops[m.ID].sharesSubnet && !f.client.isInSubnet(m)
	}
	return f.hops[m.ID].sharesSubnet && !peer.SameSubnet(source, m) && !f.isUrgent
}

// give gives the blob to one holder. The next holder stops waiting for it if it is silent, or overdue for the blob's size.
func (f *chain) give(ctx context.Context, h header, m peer.Member) (receipt record.Envelope, err error) {
	own, isInChain := f.hops[m.ID]
	if !isInChain { // It stands in for a first choice.
		own = hop{settle: func() {}}
	}
	defer own.settle()
	if own.after != nil && !own.isDirect {
		if err := awaitTurn(ctx, own.after); err != nil {
			return receipt, err
		}
	}
	var source peer.Member
	if !own.isDirect {
		source = f.sourceFor(m)
	}
	skip := func() {
		f.hasSkipped.Store(true)
		own.settle()
	}
	ctx, stop := afterSilence(ctx, nextAfter, skip)
	defer stop()
	if !f.isGateway(m, source) {
		overdue := time.AfterFunc(nextAfter+time.Duration(h.blob.Size/fairRate)*time.Second, skip)
		defer overdue.Stop()
	}
	forwarded := h
	forwarded.source = source.ID
	receipt, err = f.client.giveTo(ctx, forwarded, m)
	if err != nil && forwarded.isForwarded() && ctx.Err() == nil {
		receipt, err = f.client.giveTo(ctx, h, m)
	}
	if err == nil && !m.InUse() {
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
	if !await.Sleep(ctx, storePause) {
		return errors.Join(err, context.Cause(ctx))
	}
	return s.o.Fetch(ctx, h.claim, h.blob, h.source)
}
