package node

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
)

const (
	// spreadEvery is how often records are compared with one random peer and with co-stewards.
	spreadEvery = time.Minute
	// askFirst is with how many random others a peer compares that is behind, and askAgain how soon anew: the network may come
	// a little after the machine, and units that it held wait 20 s for a steward's word.
	askFirst = 3
	askAgain = 5 * time.Second
	// maxUnanswered is how often it asks in vain. Whom gossip lists for so long is on and refuses, which must not keep the
	// rest of a pool from working.
	maxUnanswered = int(10 * time.Minute / askAgain)
	// offerWithin is how soon stewards that are new to a shard are offered what is kept of it.
	offerWithin = 5 * time.Second
	// relayFanout is the number of random peers that a new statement is relayed to.
	relayFanout = 2
	// maxVisits bounds the peers that records are compared with at once.
	maxVisits = 32
)

// spreader compares records: what all know with one random peer, or a few while this one is behind, reports with their
// shard's stewards. It does so about once a minute, and soon after the pool changed with stewards that are new to a shard: they
// listen for a while before they lend, and what they do not hear of until then is run again.
type spreader struct {
	node  *Node
	work  sync.WaitGroup         // visits
	slots map[bool]chan struct{} // one for each visit at once, by lane.reports
	// unanswered counts the rounds since this peer is behind.
	unanswered int
	relayed    bool // since the last round

	mu     sync.Mutex // guards everything below
	busy   map[lane]bool
	missed bool // somebody was busy who should have been visited
	given  map[jobs.ShardID]map[jobs.AgentID]bool
	places peer.Places
}

// errand is what one visit compares.
type errand struct {
	scope records.Scope
	dir   records.Direction
}

// lane is a sequence of syncs with one peer. Reports have their own, so that a cancellation never waits for a rate-limited sync.
type lane struct {
	peer    jobs.AgentID
	reports bool
}

func newSpreader(n *Node) *spreader {
	return &spreader{
		node: n, busy: map[lane]bool{},
		slots: map[bool]chan struct{}{false: make(chan struct{}, maxVisits), true: make(chan struct{}, maxVisits)},
		given: map[jobs.ShardID]map[jobs.AgentID]bool{},
	}
}

// Woke says that this machine has slept: it goes back into the pool, where it counts as gone, and asks for what others
// said meanwhile, at once.
func (n *Node) Woke() {
	n.caughtUp.Store(false)
	n.absences.Add(1)
	await.Wake(n.woke)
}

// Behind reports whether this peer waits for another to tell it which jobs ended while it was off or slept (P5). That it has
// called some is not enough: after a power cut gossip lists the dead for minutes. Who sees nobody does not wait, unless it may
// be away from its pool.
func (n *Node) Behind() bool { return !n.caughtUp.Load() && (n.roams.Load() || len(n.syncPeers()) > 0) }

func (n *Node) keepSpreading(ctx context.Context) {
	s := newSpreader(n)
	defer s.work.Wait()
	round, soon := time.NewTimer(0), time.NewTimer(0)
	defer round.Stop()
	defer soon.Stop()
	due := true                // soon will fire
	var again <-chan time.Time // fires after a round that began behind
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.moved:
			if !due {
				due = true
				soon.Reset(n.o.OfferWithin/2 + rand.N(n.o.OfferWithin/2))
			}
		case <-n.woke:
			s.unanswered = 0
			n.roams.Store(n.mayBeAway())
			s.work.Go(func() { n.rejoin(ctx) })
			round.Reset(0)
		case <-soon.C:
			due = false
			n.see()
			s.visit(ctx, s.withRelays(s.errands(false)))
		case <-n.doubts:
			s.visit(ctx, s.informantErrands())
		case <-again:
			if n.Behind() && s.insist() {
				round.Reset(0)
			}
		case <-round.C:
			if n.Behind() {
				again = time.After(askAgain)
			}
			round.Reset(backoff.Jitter(s.round(ctx)))
		}
	}
}

// round compares everything and returns when to do it again.
func (s *spreader) round(ctx context.Context) time.Duration {
	others := s.node.syncPeers()
	if len(others) == 0 {
		return lookEvery
	}
	s.relayed = false
	errands := s.withRelays(s.errands(true))
	ask, wait := others[:1], spreadEvery
	if s.node.Behind() {
		ask, wait = informants(others), settleTime
	}
	for _, m := range ask {
		errands[m] = append(errands[m], jobsErrand)
	}
	s.visit(ctx, errands)
	return wait
}

// withRelays adds syncs with a few random peers if a statement has arrived, at most once a round. Rounds alone spread a record
// slowly while few peers have it. Relaying reaches most of the pool within seconds, and the rest fetch it in their next round.
func (s *spreader) withRelays(errands map[peer.Member][]errand) map[peer.Member][]errand {
	if s.relayed || !s.node.news.Swap(false) {
		return errands
	}
	s.relayed = true
	others := s.node.syncPeers()
	for _, m := range others[:min(len(others), relayFanout)] {
		errands[m] = append(errands[m], jobsErrand)
	}
	return errands
}

// statementAdded has the spreader relay a new statement, which may also allow blobs to be evicted.
func (n *Node) statementAdded() {
	await.Wake(n.freeable)
	n.news.Store(true)
	n.changed()
}

// insist counts a round that nobody has answered, and reports whether to have another at once. A laptop does not give up.
func (s *spreader) insist() bool {
	if s.unanswered++; s.unanswered < maxUnanswered || s.node.roams.Load() {
		return true
	}
	s.node.log.Warn("catch-up sync failed: no peer responded; continuing with local job state, which may be stale")
	s.node.caughtUp.Store(true)
	return false
}

// informants returns whom a peer asks that is behind: the first few of the others, and, since those may have been away
// themselves, the first coordinator and the first agent that is always on.
func informants(others []peer.Member) (ask []peer.Member) {
	coordinator := slices.IndexFunc(others, func(m peer.Member) bool { return m.Role == peer.Coordinator })
	server := slices.IndexFunc(others, func(m peer.Member) bool { return m.Role == peer.Agent && m.Class == peer.AlwaysOn })
	for i, m := range others {
		if i < askFirst || i == coordinator || i == server {
			ask = append(ask, m)
		}
	}
	return ask
}

func (s *spreader) informantErrands() map[peer.Member][]errand {
	errands := map[peer.Member][]errand{}
	for _, m := range informants(s.node.syncPeers()) {
		errands[m] = []errand{jobsErrand}
	}
	return errands
}

// syncPeers returns the other members with which this peer can sync, in random order.
func (n *Node) syncPeers() []peer.Member {
	others := slices.DeleteFunc(n.others(), peer.Member.HasOldProtocol)
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others
}

// errands returns what to compare with whom. A steward compares its shards' reports with the others, anyone else
// offers what it has until they have it all. Without all only those are visited who are new to a shard.
func (s *spreader) errands(all bool) map[peer.Member][]errand {
	n := s.node
	members, shards := n.Members(), n.Store.OwnShards()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.places.See(members)
	before := s.given
	s.given = make(map[jobs.ShardID]map[jobs.AgentID]bool, len(shards))
	out := map[peer.Member][]errand{}
	for _, shard := range shards {
		stewards := s.places.Stewards(shard)
		given := map[jobs.AgentID]bool{} // of the present stewards only: who comes back may have lost its disk
		self := false
		for _, m := range stewards {
			given[m.ID] = before[shard][m.ID]
			self = self || m.ID == n.ID()
		}
		s.given[shard] = given
		e := errand{records.Scope{Shard: shard, Reports: true}, records.Offering}
		if self {
			e.dir = records.Both
		}
		for _, m := range stewards {
			if m.ID != n.ID() && (!given[m.ID] || self && all) {
				out[m] = append(out[m], e)
			}
		}
	}
	return out
}

// visit calls on peers, on all at the same time, so that one that hangs holds up nothing that is for the others.
func (s *spreader) visit(ctx context.Context, errands map[peer.Member][]errand) {
	for m, list := range errands {
		lanes := map[lane][]errand{}
		for _, e := range list {
			l := lane{m.ID, e.scope.Reports}
			lanes[l] = append(lanes[l], e)
		}
		for l, list := range lanes {
			s.startVisit(ctx, m, l, list)
		}
	}
}

// startVisit runs syncs in the background, unless their lane is busy.
func (s *spreader) startVisit(ctx context.Context, m peer.Member, l lane, list []errand) {
	s.mu.Lock()
	busy := s.busy[l]
	s.busy[l], s.missed = true, s.missed || busy
	s.mu.Unlock()
	if busy {
		return
	}
	s.work.Go(func() {
		select {
		case s.slots[l.reports] <- struct{}{}:
			s.call(ctx, m, list)
			<-s.slots[l.reports]
		case <-ctx.Done():
		}
		s.left(l)
	})
}

// left ends a visit. Whoever was to be visited meanwhile is now.
func (s *spreader) left(l lane) {
	s.mu.Lock()
	missed := s.missed
	s.missed = false
	delete(s.busy, l)
	s.mu.Unlock()
	if missed {
		s.node.changed()
	}
}

// call does all errands with one peer, until one fails.
func (s *spreader) call(ctx context.Context, with peer.Member, list []errand) {
	for _, e := range list {
		done, err := s.compare(ctx, with, e)
		if err != nil {
			s.node.log.Info("cannot compare records", "peer", with.ID, "err", err)
			return
		}
		if !e.scope.Reports {
			s.node.syncNotices(ctx, with) // A steward must know them before it grants leases.
			s.node.caughtUp.Store(true)
			s.node.syncedJobs(with)
		}
		s.mu.Lock()
		if given := s.given[e.scope.Shard]; e.scope.Reports && given != nil {
			if _, steward := given[with.ID]; steward {
				given[with.ID] = done
			}
		}
		s.mu.Unlock()
	}
}

// compare does one errand and reports whether the peer refused nothing that it may take later. What it refused for
// now is offered once more after what can make it take that was done.
func (s *spreader) compare(ctx context.Context, with peer.Member, e errand) (done bool, err error) {
	again, err := s.node.sync(ctx, with, e)
	if err != nil || len(again) == 0 || !e.scope.Reports {
		return len(again) == 0, err
	}
	if _, err := s.node.sync(ctx, with, errand{records.Scope{}, records.Offering}); err != nil { // manifests that it lacks
		return false, err
	}
	s.node.rereplicator.RereplicateAll(ctx, again)
	again, err = s.node.sync(ctx, with, e)
	return len(again) == 0, err
}

// sync compares one scope with one peer and returns what the peer refused for now.
func (n *Node) sync(ctx context.Context, with peer.Member, e errand) ([]jobs.Digest, error) {
	conn, err := n.Dialer.Conn(with.Address, with.ID)
	if err != nil {
		return nil, err
	}
	refused, err := n.Store.Sync(ctx, withClock{conn, n, with.ID}, e.scope, e.dir)
	var again []jobs.Digest
	for _, r := range refused {
		if !r.Final {
			again = append(again, r.ID)
		}
	}
	return again, err
}

// Learn takes over what a peer knows of a shard, and gives it what it lacks.
func (n *Node) Learn(ctx context.Context, shard jobs.ShardID, from peer.Member) error {
	_, err := n.sync(ctx, from, errand{records.Scope{Shard: shard, Reports: true}, records.Both})
	return err
}

// changed tells the spreader that the pool changed, or that there is a statement to relay.
func (n *Node) changed() { await.Wake(n.moved) }

// see notes who may hold blobs now.
func (n *Node) see() {
	if err := n.Store.See(time.Now()); err != nil {
		n.log.Info("cannot save the list of recent members", "err", err)
	}
}
