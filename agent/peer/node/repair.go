package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// repairEvery is how often the copies of blobs are counted: with the time until gossip sees that a peer is gone, a
	// blob that has too few online copies has one more within ten minutes.
	repairEvery = 4 * time.Minute
	// recheckAfter is how soon after a report or a change of the pool an extra round replaces copies that do not exist.
	recheckAfter = 5 * time.Second
	// repairFor is how long copies are added after one count. What is left then waits for the next, which begins when the
	// budget allows.
	repairFor = 2 * time.Minute
	// surveyEvery is how often those who have a blob are asked whether they still do.
	surveyEvery = time.Hour
	// maxTries is how many agents are asked to take one blob in a round, and failedTerm for how long those that did not
	// come last.
	maxTries   = 16
	failedTerm = time.Hour
	// maxMoving is how many copies are on their way at a time: one, and those that took longer than a round.
	maxMoving = 4
	// onlineCopies is how many copies are to be online at any time.
	onlineCopies = 2
)

// copies is what is known of who has a blob: a hint, from receipts and from what the holders say.
type copies struct {
	claim      blobs.Claim
	blob       jobs.Blob
	report     jobs.Digest // of a pack
	holders    []jobs.AgentID
	asked      time.Time    // when they were last
	sought     time.Time    // when everybody here was last asked, none of the holders being here
	unanswered bool         // an agent has not answered since
	next       jobs.AgentID // who is to have a copy
	coming     chan error   // says what became of it; nil: none is on its way
	refused    bool         // the last attempt to add a copy failed; the next waits for a full round

	reports      []jobs.Digest // all that have this pack: a unit that runs again may give the same bytes
	missingSince time.Time     // since when no member has the pack
	lost         bool          // see reopenLost
}

// repairer counts the copies of the blobs of shards that this peer stewards. The first steward adds copies, and each
// steward reopens units whose results are lost. It tells nobody what it knows: the next steward learns it anew.
//
// A copy counts for 120 h on a PC that is off, so that an evening or a weekend moves nothing. While fewer than two are
// online one is added at any time of the day; up to the number that there should be, outside of the hours when PCs go off
// and on. A copy may take as long as it keeps moving; rounds go on meanwhile.
type repairer struct {
	node    *Node
	moves   sync.WaitGroup
	moving  atomic.Int32               // copies on their way
	failed  map[jobs.AgentID]time.Time // who did not get a copy, and when, within failedTerm
	hung    map[jobs.AgentID]bool      // who did not answer in this round: one may hold blobs of many shards
	places  peer.Places                // as of pool
	pool    []peer.Member              // eligible, by ID
	changed time.Time                  // when the pool was last seen to have changed
	lately  []peer.Member              // those who are or were it, within the time that their copies count
	boots   map[jobs.AgentID]uint64    // of all members
	shards  map[jobs.ShardID]*shardCopies
	saver   saver
}

// shardCopies is what is known of a shard's blobs.
type shardCopies struct {
	records jobs.Digest // of the reports that were read
	blobs   map[jobs.Digest]*copies
	reports map[jobs.Digest]bool
	boots   map[jobs.AgentID]uint64 // of the agents, when they last answered what they hold
	first   bool                    // this peer was the first steward in the last round
	listed  bool                    // the job's program and inputs are among the blobs
}

func (n *Node) keepCopies(ctx context.Context) {
	if n.Identity().Caller().Role != peer.Agent {
		return
	}
	r := &repairer{
		node: n, failed: map[jobs.AgentID]time.Time{}, shards: map[jobs.ShardID]*shardCopies{},
		saver: saver{node: n, units: map[jobs.UnitID]*saved{}},
	}
	defer r.moves.Wait()
	full := time.NewTimer(jitter(repairEvery))
	defer full.Stop()
	var extra <-chan time.Time // fires when an extra round is due
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.recheck:
			if extra == nil {
				extra = time.After(recheckAfter)
			}
		case <-extra:
			extra = nil
			r.round(ctx, false)
		case <-full.C:
			next := jitter(repairEvery)
			if !r.round(ctx, true) {
				next = min(next, max(n.repairs.rest(), time.Second))
			}
			full.Reset(next)
		}
	}
}

// round looks at all blobs once and adds copies where there are too few, first of what fewest have. It reports false where
// the budget left some of that for later. A round that is not full only completes under-replicated packs: a result is
// accepted with two copies, and must not wait minutes for its third.
func (r *repairer) round(ctx context.Context, full bool) bool {
	if r.node.Draining() != "" || !full && len(r.node.Store.OwnShards()) == 0 {
		return true
	}
	r.see()
	mine := r.surveyShards(ctx, full)
	var few []*copies
	for shard := range mine {
		for _, c := range r.shards[shard].blobs {
			select {
			case err := <-c.coming:
				r.came(c, err)
			default:
			}
			if c.coming == nil && (full || r.underReplicated(c) && !c.refused) && r.lacks(c) {
				few = append(few, c)
			}
		}
	}
	slices.SortFunc(few, func(a, b *copies) int { return cmp.Compare(r.online(a), r.online(b)) })
	until := time.Now().Add(repairFor)
	through := !slices.ContainsFunc(few, func(c *copies) bool { return !r.add(ctx, c, until) })
	if !full {
		return through
	}
	if r.saver.busy.CompareAndSwap(false, true) {
		r.moves.Go(func() { r.saver.look(ctx, mine) })
	}
	for shard := range mine {
		counts := peer.BlobCounts{}
		for _, c := range r.shards[shard].blobs {
			r.count(&counts, c)
		}
		r.node.counted.Store(shard, counts)
	}
	return through
}

// see looks who is here, in ascending order.
func (r *repairer) see() {
	pool := slices.DeleteFunc(r.node.Members(), func(m peer.Member) bool { return !m.Eligible() })
	slices.SortFunc(pool, func(a, b peer.Member) int { return a.ID.Compare(b.ID) })
	if r.places.See(pool) {
		r.changed = time.Now()
	}
	r.pool, r.hung, r.boots = pool, map[jobs.AgentID]bool{}, r.node.gossip.Boots()
	maps.DeleteFunc(r.failed, func(_ jobs.AgentID, at time.Time) bool { return time.Since(at) >= failedTerm })
	r.lately = r.node.Store.Lately(time.Now())
	for _, m := range pool {
		if !slices.ContainsFunc(r.lately, func(seen peer.Member) bool { return seen.ID == m.ID }) {
			r.lately = append(r.lately, m)
		}
	}
}

// likely returns who should have an input that nobody has been asked for yet: who is off is among them and cannot be.
func (r *repairer) likely(d jobs.Digest) []jobs.AgentID {
	var out []jobs.AgentID
	for _, m := range peer.Holders(d, r.lately, peer.Copies) {
		out = append(out, m.ID)
	}
	return out
}

func (r *repairer) isHere(id jobs.AgentID) bool {
	_, here := slices.BinarySearchFunc(r.pool, id, func(m peer.Member, id jobs.AgentID) int { return m.ID.Compare(id) })
	return here
}

// online is how many agents that can be reached have a blob.
func (r *repairer) online(c *copies) (n int) {
	for _, id := range c.holders {
		if r.isHere(id) {
			n++
		}
	}
	return n
}

// believed is how many agents have a blob that can be reached, or are believed to come back.
func (r *repairer) believed(c *copies) (n int) {
	now := time.Now()
	for _, id := range c.holders {
		if r.isHere(id) || r.node.Store.SeenLately(id, now) {
			n++
		}
	}
	return n
}

// lacks reports whether a copy of a blob is to be added now, and can be.
func (r *repairer) lacks(c *copies) bool {
	switch online := r.online(c); {
	case online == 0:
		return r.node.Blobs.Vouches(c.claim.Job, c.blob.Digest) // else whoever has it is off: it waits
	case online < min(onlineCopies, len(r.pool)):
		return true
	}
	return r.believed(c) < min(peer.Copies, len(r.pool)) && (r.underReplicated(c) || !rushHour(time.Now()))
}

// underReplicated reports whether a pack has too few copies even if all machines that are off come back.
func (r *repairer) underReplicated(c *copies) bool {
	return c.claim.Kind == blobs.Pack && len(c.holders) < min(peer.Copies, len(r.pool))
}

// add adds a copy of a blob. It reports false when it is until, or the budget allows nothing before.
func (r *repairer) add(ctx context.Context, c *copies, until time.Time) bool {
	to := slices.DeleteFunc(peer.Holders(c.blob.Digest, r.pool, len(r.pool)), func(m peer.Member) bool { return slices.Contains(c.holders, m.ID) })
	slices.SortStableFunc(to, func(a, b peer.Member) int { return r.failed[a.ID].Compare(r.failed[b.ID]) })
	for _, m := range to[:min(len(to), maxTries)] {
		if r.moving.Load() >= maxMoving {
			return true // in the next round
		}
		r.send(ctx, c, m, until)
		select {
		case err := <-c.coming:
			if r.came(c, err); err == nil {
				return true
			}
			if errors.Is(err, errLater) {
				return false
			}
		case <-time.After(time.Until(until)):
			return false
		}
	}
	return true
}

// send has one more agent keep a blob, and does not wait for that.
func (r *repairer) send(ctx context.Context, c *copies, to peer.Member, until time.Time) {
	n := r.node
	from := slices.DeleteFunc(peer.Sources(n.ID(), c.blob.Digest, r.pool), func(m peer.Member) bool { return !slices.Contains(c.holders, m.ID) })
	c.next, c.coming = to.ID, make(chan error, 1)
	done := c.coming
	r.moving.Add(1)
	r.moves.Go(func() {
		err := n.repairs.spend(ctx, c.blob.Size, until, func() error { return n.give(ctx, c, from, to) })
		r.moving.Add(-1)
		done <- err
	})
}

// came notes what became of a copy that was on its way.
func (r *repairer) came(c *copies, err error) {
	c.coming, c.refused = nil, err != nil
	switch {
	case err == nil:
		c.holders = appendID(c.holders, c.next)
	case !errors.Is(err, errLater):
		r.node.log.Info("cannot add a copy of a blob yet", "blob", c.blob, "to", c.next, "err", err)
		r.failed[c.next] = time.Now()
		c.asked = time.Time{} // they may not have it
	}
}

// give has one more agent keep a blob. Of c it reads what does not change.
func (n *Node) give(ctx context.Context, c *copies, from []peer.Member, to peer.Member) error {
	if n.isSelf(to) {
		return n.Client.Fetch(ctx, c.claim, c.blob, from)
	}
	receipt, err := n.Client.Pass(ctx, c.claim, c.blob, from, to)
	if err == nil && c.claim.Kind == blobs.Pack {
		_, err = n.Store.AddReceipts(c.report, []record.Envelope{receipt})
	}
	return err
}

// fetchCopy brings a blob here.
func (n *Node) fetchCopy(ctx context.Context, claim blobs.Claim, b jobs.Blob) error {
	return n.Client.Fetch(ctx, claim, b, peer.Sources(n.ID(), b.Digest, n.Members()))
}

// rushHour reports whether it is a time at which PCs go off or on: then only what is urgent moves.
func rushHour(now time.Time) bool {
	local := now.Local()
	minute := local.Hour()*60 + local.Minute()
	return minute >= 7*60+30 && minute < 9*60+30 || minute >= 17*60 && minute < 19*60+30
}

// appendID appends an ID that is not there yet, to a copy.
func appendID(list []jobs.AgentID, id jobs.AgentID) []jobs.AgentID {
	if slices.Contains(list, id) {
		return list
	}
	return append(slices.Clone(list), id)
}
