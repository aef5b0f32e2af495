package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/record"
)

const (
	// fullRoundEvery is how often all replicas are counted. Including the time that gossip takes to detect a failure, a blob with
	// too few online replicas gets another within ten minutes.
	fullRoundEvery = 4 * time.Minute
	// quickRoundDelay is how long after a new report or a change of the pool a quick round runs.
	quickRoundDelay = 5 * time.Second
	// roundLimit is how long a round starts transfers. If work remains, the next round begins as soon as the budget allows.
	roundLimit = 2 * time.Minute
	// maxTargets bounds the agents that are offered one blob in a round.
	maxTargets = 16
	// maxTransfers bounds the concurrent transfers: the current one, and those that outlasted their round.
	maxTransfers = 4
)

// Reports gives access to the stored reports and their receipts. *records.Store implements it.
type Reports interface {
	Get(id jobs.Digest) (records.WithChains, error)
	Holders(id jobs.Digest) (r *record.Report, holders []jobs.AgentID, enough bool, err error)
	AddReceipts(id jobs.Digest, receipts []record.Envelope) ([]record.Envelope, error)
}

// Records is the part of the record store that the Repairer uses. *records.Store implements it.
type Records interface {
	Reports
	RunnableJobs() []records.Job
	OwnShards() []jobs.ShardID
	Since(scope records.Scope, after records.Cursor) ([]jobs.Digest, records.Cursor)
	SetUnavailable(shard jobs.ShardID, reports map[jobs.Digest]bool) (reopened uint64)
	Lately(now time.Time) []peer.Member
	SeenLately(id jobs.AgentID, now time.Time) bool
}

// RepairerOptions are the dependencies of a Repairer. All are required.
type RepairerOptions struct {
	Replicator
	Records    Records
	Boots      func() map[jobs.AgentID]uint64 // the boot counter of every member
	IsDraining func() bool
	IsRevoked  func(jobs.AgentID) bool
	// Checkpoints returns the newest checkpoint of each open unit of a shard, and whether the unit is waiting for an agent.
	Checkpoints func(jobs.ShardID) map[*records.Note]bool
}

// Repairer tracks the replicas of the shards that this agent stewards. A shard's first steward adds replicas, and every steward
// reopens the units whose results are lost. Its knowledge is neither stored nor shared: a new steward asks the holders again.
type Repairer struct {
	RepairerOptions
	pool        poolView
	shards      map[jobs.ShardID]*shardState
	checkpoints checkpointRepairer

	rechecks   chan recheck
	background sync.WaitGroup
	transfers  atomic.Int32
	counts     sync.Map // jobs.ShardID to peer.BlobCounts
}

// NewRepairer returns a Repairer, which does nothing until Run.
func NewRepairer(o RepairerOptions) *Repairer {
	return &Repairer{
		RepairerOptions: o, shards: map[jobs.ShardID]*shardState{},
		rechecks:    make(chan recheck, maxQueuedRechecks),
		checkpoints: checkpointRepairer{Replicator: o.Replicator, newest: o.Checkpoints, units: map[jobs.UnitID]*checkpointState{}},
	}
}

// Counts returns how well a shard's blobs were replicated in the last full round. Only the shard's first steward has counts.
func (r *Repairer) Counts(shard jobs.ShardID) (peer.BlobCounts, bool) {
	counts, ok := r.counts.Load(shard)
	if !ok {
		return peer.BlobCounts{}, false
	}
	return counts.(peer.BlobCounts), true
}

// Run repairs until ctx ends. A signal on changed means that reports have arrived or that the pool has changed.
func (r *Repairer) Run(ctx context.Context, changed <-chan struct{}) {
	defer r.background.Wait()
	full := time.NewTimer(backoff.Jitter(fullRoundEvery))
	defer full.Stop()
	var quick <-chan time.Time // nil: no quick round is scheduled
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			if quick == nil {
				quick = time.After(quickRoundDelay)
			}
		case request := <-r.rechecks:
			request.lost <- r.recheck(ctx, request)
		case <-quick:
			quick = nil
			r.quickRound(ctx)
		case <-full.C:
			next := backoff.Jitter(fullRoundEvery)
			if !r.fullRound(ctx) {
				next = min(next, max(r.Budget.wait(), time.Second))
			}
			full.Reset(next)
		}
	}
}

// quickRound adds replicas only to packs that never had enough. Unless the pool has changed, it looks only at new packs and
// at those that are being repaired.
func (r *Repairer) quickRound(ctx context.Context) {
	if r.IsDraining() || len(r.Records.OwnShards()) == 0 {
		return
	}
	r.replicate(ctx, r.surveyShards(ctx, false), func(b *blobState, c census) bool { return c.isIncomplete() && !b.lastRepairFailed })
}

// fullRound checks all blobs and checkpoints. It returns false if it left work for the next round.
func (r *Repairer) fullRound(ctx context.Context) (finished bool) {
	if r.IsDraining() {
		return true
	}
	led := r.surveyShards(ctx, true)
	finished = r.replicate(ctx, led, func(*blobState, census) bool { return true })
	if r.checkpoints.running.CompareAndSwap(false, true) {
		r.background.Go(func() {
			defer r.checkpoints.running.Store(false)
			r.checkpoints.round(ctx, led)
		})
	}
	for _, shard := range led {
		var counts peer.BlobCounts
		for _, b := range r.shards[shard].blobs {
			if !b.lost { // The units of a lost pack run again.
				r.census(b).addTo(&counts)
			}
		}
		r.counts.Store(shard, counts)
	}
	return finished
}

func (r *Repairer) census(b *blobState) census {
	now := time.Now()
	isExpected := func(id jobs.AgentID) bool { return r.pool.isOnline(id) || r.Records.SeenLately(id, now) }
	return census{
		isPack: b.Claim.Kind == blobs.Pack, wanted: r.Policy.Need(b.Claim, b.digest()).Replicas, poolSize: len(r.pool.online),
		known: len(b.holders), expected: b.holders.count(isExpected), online: b.holders.count(r.pool.isOnline),
		storedLocal: r.Local.Vouches(b.Claim.Job, b.digest()),
	}
}

// replicate adds one replica to each unchecked, selected blob that needs one, starting with those that have the fewest online. It
// returns false if the time or the budget ran out.
func (r *Repairer) replicate(ctx context.Context, shards []jobs.ShardID, selected func(*blobState, census) bool) (finished bool) {
	var due []*blobState
	for _, shard := range shards {
		s := r.shards[shard]
		for d, b := range s.unchecked {
			select {
			case result := <-b.pending:
				r.applyResult(b, result)
			default:
			}
			if c := r.census(b); b.pending == nil && selected(b, c) && c.needsReplica(time.Now()) {
				due = append(due, b)
			} else if b.pending == nil {
				delete(s.unchecked, d)
			}
		}
	}
	slices.SortFunc(due, func(a, b *blobState) int {
		return cmp.Compare(a.holders.count(r.pool.isOnline), b.holders.count(r.pool.isOnline))
	})
	deadline := time.Now().Add(roundLimit)
	for _, b := range due {
		if r.transfers.Load() >= maxTransfers {
			break
		}
		r.startRepair(ctx, b, deadline)
		select {
		case result := <-b.pending:
			if r.applyResult(b, result); result.deferred {
				return false
			}
		case <-time.After(time.Until(deadline)): // The transfer continues, and a later round collects its result.
			return false
		}
	}
	return true
}

// startRepair adds a replica in the background. The result arrives on b.pending.
func (r *Repairer) startRepair(ctx context.Context, b *blobState, deadline time.Time) {
	targets := r.Health.SortForRepair(slices.DeleteFunc(b.placement(r.pool.online, len(r.pool.online)), b.holders.hasMember))
	sources := b.holders.among(peer.Sources(r.Self, b.digest(), r.pool.online))
	order := repairOrder{
		set: b.Set, missing: 1, targets: targets[:min(len(targets), maxTargets)], deadline: deadline,
		sources: func(jobs.Digest) []peer.Member { return sources },
	}
	if b.Claim.Kind == blobs.Pack {
		report := b.reports[0]
		order.keepReceipts = func(receipts []record.Envelope) {
			r.background.Go(func() { // The next repair does not wait for the commit. A survey finds a replica without a receipt.
				if _, err := r.Records.AddReceipts(report, receipts); err != nil {
					r.Log.Info("cannot store the receipt of a new replica", "report", report, "err", err)
				}
			})
		}
	}
	pending := make(chan repairResult, 1)
	b.pending = pending
	r.transfers.Add(1)
	r.background.Go(func() {
		result := r.repair(ctx, order)
		r.transfers.Add(-1)
		pending <- result
	})
}

func (r *Repairer) applyResult(b *blobState, result repairResult) {
	b.pending, b.lastRepairFailed = nil, len(result.added) == 0
	b.holders = b.holders.with(result.added...)
	for _, id := range result.failed {
		r.Health.FailedRepair(id)
		b.surveyedAt = time.Time{} // The fault may be that the sources no longer have the blob.
	}
}
