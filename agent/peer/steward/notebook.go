package steward

import (
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// generations is how many notes of a unit are kept.
	generations = 2
	// maxNotes bounds the notes in memory, and maxNotesBy those of them that one agent brought. One takes a few
	// thousand bytes.
	maxNotes   = 8192
	maxNotesBy = 512
	// maxGiven bounds the bytes of notes in one reply. A unit whose notes do not fit begins anew.
	maxGiven = 1 << 20
)

// note is a verified note of a checkpoint of an open unit, and who brought it.
type note struct {
	*records.Note
	shard  jobs.ShardID
	by     jobs.AgentID
	came   time.Time
	lessee bool // it came from the unit's current or last lessee at this steward, or ranks with one that did
	backup bool // it came while this steward was a backup, which does not know the lessees
}

// first orders notes of one unit: those of lessees go before others, whatever these say.
func (n *note) first(o *note) int {
	switch {
	case n.lessee == o.lessee:
		return n.Newer(o.Note)
	case n.lessee:
		return -1
	default:
		return 1
	}
}

// rank sorts the references of one unit. Those that this steward received as a backup rank with a lessee's. They have no priority
// of their own, because they may be hours older than those of the other stewards.
func rank(list []*note) {
	if slices.ContainsFunc(list, func(n *note) bool { return n.lessee }) {
		for _, n := range list {
			n.lessee = n.lessee || n.backup
		}
	}
	slices.SortFunc(list, (*note).first)
}

// notebook is the newest checkpoints of open units, as far as agents told: a soft hint of one steward that goes along
// with leases. No agent can push out what another brought unless it has more of them itself.
type notebook struct {
	units map[jobs.ShardID]map[uint64][]*note // as note.first says
	by    map[jobs.AgentID][]*note            // in the order in which they came
	total int

	pruned map[jobs.ShardID]time.Time // when those of units that are open no more were last forgotten
	told   map[jobs.ShardID]calls     // other stewards

	warnedAt time.Time // when a refused note was last logged
}

func newNotebook() notebook {
	return notebook{
		units: map[jobs.ShardID]map[uint64][]*note{}, by: map[jobs.AgentID][]*note{},
		pruned: map[jobs.ShardID]time.Time{}, told: map[jobs.ShardID]calls{},
	}
}

// knows reports whether a note is here.
func (b *notebook) knows(shard jobs.ShardID, n *records.Note) bool {
	return slices.ContainsFunc(b.units[shard][n.Unit], func(have *note) bool { return have.Same(n) })
}

// believes reports whether an agent brought notes of a unit as its lessee: with another steward it may be that still.
func (b *notebook) believes(shard jobs.ShardID, unit uint64, who jobs.AgentID) bool {
	return slices.ContainsFunc(b.units[shard][unit], func(have *note) bool { return have.lessee && have.by == who })
}

// confirm notes that a note which is here was brought by a lessee.
func (b *notebook) confirm(shard jobs.ShardID, n *records.Note) {
	list := b.units[shard][n.Unit]
	for _, have := range list {
		have.lessee = have.lessee || have.Same(n)
	}
	rank(list)
}

// markBackup records that a reference arrived while another steward leases its unit. This steward's former lessees lose their
// priority.
func (b *notebook) markBackup(shard jobs.ShardID, n *records.Note) {
	list := b.units[shard][n.Unit]
	for _, have := range list {
		if have.Attempt <= n.Attempt {
			have.lessee, have.backup = false, have.backup || have.lessee || have.Same(n)
		}
	}
	rank(list)
}

// doubt forgets who had units: others may have brought them further.
func (b *notebook) doubt() {
	for _, units := range b.units {
		for _, list := range units {
			for _, n := range list {
				n.lessee, n.backup = false, false
			}
			rank(list)
		}
	}
}

// add takes a verified note in and lets go of what is one too many.
func (b *notebook) add(n *note) {
	if b.knows(n.shard, n.Note) {
		return
	}
	if b.units[n.shard] == nil {
		b.units[n.shard] = map[uint64][]*note{}
	}
	list := b.units[n.shard][n.Unit]
	// Until a lessee reports here, a reference inherits the rank of the backup's references that it may evict. Otherwise a former
	// lessee that returns with an old checkpoint would outrank it. Retries are excluded, so that a forger cannot spoil them.
	n.backup = n.backup || n.Attempt == 0 && slices.ContainsFunc(list, func(have *note) bool { return have.backup && !have.lessee })
	list = slices.Concat(list, []*note{n})
	rank(list)
	b.units[n.shard][n.Unit] = list
	b.by[n.by] = append(b.by[n.by], n)
	b.total++
	if len(list) > generations {
		b.drop(list[generations])
	}
	if len(b.by[n.by]) > maxNotesBy {
		b.drop(b.by[n.by][0])
	}
	if b.total > maxNotes {
		b.drop(b.by[b.most()][0])
	}
}

// most returns who brought the most notes.
func (b *notebook) most() (who jobs.AgentID) {
	n := -1
	for id, list := range b.by {
		if len(list) > n || len(list) == n && id.Compare(who) < 0 {
			who, n = id, len(list)
		}
	}
	return who
}

func (b *notebook) drop(n *note) {
	same := func(have *note) bool { return have == n }
	units := b.units[n.shard]
	if units[n.Unit] = slices.DeleteFunc(units[n.Unit], same); len(units[n.Unit]) == 0 {
		delete(units, n.Unit)
	}
	if len(units) == 0 {
		delete(b.units, n.shard)
		delete(b.pruned, n.shard)
		delete(b.told, n.shard)
	}
	if b.by[n.by] = slices.DeleteFunc(b.by[n.by], same); len(b.by[n.by]) == 0 {
		delete(b.by, n.by)
	}
	b.total--
}

// dropShard forgets the notes of a shard that match.
func (b *notebook) dropShard(shard jobs.ShardID, match func(*note) bool) {
	var gone []*note
	for _, list := range b.units[shard] {
		gone = append(gone, lists.Filter(list, match)...)
	}
	for _, n := range gone {
		b.drop(n)
	}
}

// dropAll forgets the notes of shards that pass.
func (b *notebook) dropAll(pass func(jobs.ShardID) bool) {
	for shard := range b.units {
		if pass(shard) {
			b.dropShard(shard, func(*note) bool { return true })
		}
	}
}

// checkpointed returns a test for whether a bundle of a shard has a checkpoint.
func (b *notebook) checkpointed(shard jobs.ShardID, m *manifest.Manifest) func(bundle uint64) bool {
	bundles := sync.OnceValue(func() map[uint64]bool {
		set := map[uint64]bool{}
		for unit := range b.units[shard] {
			set[m.BundleOf(unit)] = true
		}
		return set
	})
	return func(bundle uint64) bool { return bundles()[bundle] }
}

// savedCPU returns the Ask.savedCPU function for a shard.
func (b *notebook) savedCPU(shard jobs.ShardID, m *manifest.Manifest, led *ledger.Ledger) func(unit uint64) (time.Duration, bool) {
	return func(unit uint64) (time.Duration, bool) {
		if notes := b.units[shard][unit]; len(notes) > 0 && isUsable(notes[0], m, led) {
			return notes[0].CPU.Truncate(time.Millisecond), true
		}
		return 0, false
	}
}

// all returns the notes of a shard.
func (b *notebook) all(shard jobs.ShardID) (out []*gridv1.Record) {
	for _, unit := range b.units[shard] {
		out = append(out, lists.Map(unit, (*note).ToProto)...)
	}
	return out
}

// of returns the notes that go with a lease, the newest first: those of the attempt that is lent. Where a unit failed
// its checkpoint may be why, so the next attempt begins anew. Where lessees brought some there are no others.
func (b *notebook) of(shard jobs.ShardID, m *manifest.Manifest, led *ledger.Ledger, lent []Run) (out []*gridv1.Record) {
	if len(b.units[shard]) == 0 {
		return nil
	}
	attempts := map[uint64]uint32{}
	for _, r := range lent {
		for bundle := r.First; bundle-r.First < uint64(r.Count); bundle++ {
			attempts[bundle] = r.Attempt
		}
	}
	bytes := 0
	for unit, list := range b.units[shard] {
		attempt, ok := attempts[m.BundleOf(unit)]
		if !ok {
			continue
		}
		list = slices.DeleteFunc(slices.Clone(list), func(n *note) bool { return !isUsable(n, m, led) })
		for _, n := range list {
			if n.Attempt == attempt && n.lessee == list[0].lessee && bytes+n.Size() <= maxGiven {
				bytes += n.Size()
				out = append(out, n.ToProto())
			}
		}
	}
	return out
}

// isUsable reports whether a run may resume from a checkpoint. An attempt number is reused after an excused failure, but the
// checkpoints of the agent that failed are not: one of them may be the cause.
func isUsable(n *note, m *manifest.Manifest, led *ledger.Ledger) bool {
	bundle := m.BundleOf(n.Unit)
	next := led.Attempt(bundle)
	return n.Attempt == next || n.Attempt < next && led.FailedRuns(bundle)[n.Author] == 0
}

// prune forgets, at most once a second, the notes of a shard's closed units and failed runs.
func (b *notebook) prune(shard jobs.ShardID, m *manifest.Manifest, led *ledger.Ledger, now time.Time) {
	if len(b.units[shard]) == 0 || now.Sub(b.pruned[shard]) < wakePeriod {
		return
	}
	b.pruned[shard] = now
	b.dropShard(shard, func(n *note) bool { return led.Unit(n.Unit, now).Status != ledger.Open || !isUsable(n, m, led) })
}
