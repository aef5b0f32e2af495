package blobs

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// minForwarded is the size from which a blob is worth a second hop. A smaller one costs round trips, and hardly any bandwidth.
	minForwarded = 64 << 10
	// hopSilence is how long a holder waits for a silent predecessor, which may have been switched off. A shorter time would
	// mistake a crowded link for a silent holder, and then triple the link's load.
	hopSilence = nextAfter
	// chainGrace is giver.grace for a chain, whose last transfer starts only when the one before it has ended.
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
}

// Forward is Place for a coordinator, whose one link all inputs must pass. The holders form a chain: the first gets the bytes from
// here, and each further one fetches them from the one before it, so no machine sends them twice. A holder gets the bytes directly
// if its fetch fails, or if it is too old to fetch them.
func (c *Client) Forward(ctx context.Context, job jobs.JobID, b jobs.Blob, members []peer.Member, o Forwarding) ([]record.Envelope, error) {
	f := &chain{client: c, header: header{claim: For(job), blob: b}, sent: func() {}, hops: map[jobs.AgentID]hop{}}
	if o.Sent != nil {
		f.sent = sync.OnceFunc(o.Sent)
	}
	defer f.sent()
	ranked := c.late.last(peer.Holders(b.Digest, members, 2*peer.Copies))
	var idle, inUse []peer.Member // A PC in use transfers slowly, so it ends the chain.
	for _, m := range ranked[:min(peer.Copies, len(ranked))] {
		f.hasOldHolder = f.hasOldHolder || !canFetch(m)
		if m.InUse() {
			inUse = append(inUse, m)
		} else {
			idle = append(idle, m)
		}
	}
	if b.Size < minForwarded || o.Source.IsZero() && len(idle) == 0 {
		return c.Place(ctx, For(job), b, members)
	}
	var previous chan struct{}
	for i, m := range append(idle, inUse...) {
		settled := make(chan struct{})
		f.hops[m.ID] = hop{after: previous, settle: sync.OnceFunc(func() { close(settled) })}
		if i < len(idle) {
			previous = settled
		}
	}
	if !o.Source.IsZero() {
		f.offer(o.Source)
	}
	return c.place(ctx, f.header, ranked, peer.Needed(members), giver{give: f.give, grace: chainGrace})
}

func canFetch(m peer.Member) bool { return m.Revision >= peer.RevisionForward }

// chain is the state of one call of Forward.
type chain struct {
	client       *Client
	header       header
	hops         map[jobs.AgentID]hop // of the first choices
	hasOldHolder bool
	sent         func()

	mu     sync.Mutex   // guards source
	source jobs.AgentID // the agent that the next holder fetches from; zero while there is none
}

// hop is a holder's place in a chain.
type hop struct {
	after  <-chan struct{} // closed when the holder before it has settled; nil for the first
	settle func()          // is called when this one has the blob, has failed or takes too long
}

// offer makes an agent that has the blob the source for the next holder.
func (f *chain) offer(source jobs.AgentID) {
	f.mu.Lock()
	f.source = source
	f.mu.Unlock()
	if !f.hasOldHolder {
		f.sent()
	}
}

func (f *chain) give(ctx context.Context, m peer.Member) (record.Envelope, error) {
	place, isInChain := f.hops[m.ID]
	if !isInChain { // It stands in for a first choice.
		place.settle = func() {}
	}
	defer place.settle()
	if place.after != nil && canFetch(m) {
		<-place.after // Every transfer ends with ctx.
	}
	receipt, err := f.askToFetch(ctx, m)
	isLate := false
	if err != nil && ctx.Err() == nil {
		receipt, isLate, err = f.sendDirectly(ctx, m, place.settle)
	}
	if err == nil && !isLate && !m.InUse() {
		f.offer(m.ID)
	}
	return receipt, err
}

var errNoSource = errors.New("the holder cannot fetch the blob from another agent")

// askToFetch has a holder fetch the blob from the chain's source. The coordinator cannot see that transfer's progress, so it allows
// only the time that two idle PCs need, or that of a PC in use.
func (f *chain) askToFetch(ctx context.Context, m peer.Member) (record.Envelope, error) {
	h := f.header
	f.mu.Lock()
	h.source = f.source
	f.mu.Unlock()
	if h.source.IsZero() || !canFetch(m) {
		return record.Envelope{}, errNoSource
	}
	limit := hopSilence + timeAtFairRate(h.blob.Size)
	if m.InUse() {
		limit = hopSilence + Patience(h.blob.Size)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f.client.giveTo(ctx, h, m)
}

// sendDirectly sends the bytes from here. It calls release if the holder stays silent or falls behind fairRate, so that the next
// one does not wait for it.
func (f *chain) sendDirectly(ctx context.Context, m peer.Member, release func()) (receipt record.Envelope, isLate bool, err error) {
	var late atomic.Bool
	patience := time.AfterFunc(hopSilence, func() {
		late.Store(true)
		release()
	})
	defer patience.Stop()
	h, due := f.header, time.Now().Add(hopSilence)
	h.progress = func(bytes int) {
		due = due.Add(timeAtFairRate(int64(bytes)))
		patience.Reset(min(hopSilence, time.Until(due)))
	}
	receipt, err = f.client.giveTo(ctx, h, m)
	return receipt, late.Load(), err
}

func timeAtFairRate(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / fairRate * float64(time.Second))
}

// progressReader reports each read of a blob that is being sent.
type progressReader struct {
	io.Reader
	report func(bytes int)
}

// Read implements io.Reader.
func (r progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.report(n)
	return n, err
}

// fetchForPut stores the blob of a Put that names a source instead of bringing the bytes.
func (s *Service) fetchForPut(ctx context.Context, caller identity.Caller, h header) error {
	if caller.Role != peer.Coordinator || h.claim.Kind != Input {
		return jobs.Errorf(jobs.Denied, "only the coordinator may name the source of a blob, and only of an input")
	}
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
