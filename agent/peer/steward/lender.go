package steward

import (
	"iter"
	"time"

	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MaxLease limits the bundles of a shard that are leased to one agent.
	MaxLease = 4096
	// leaseMargin extends a lease beyond the time that its units may run. It covers queueing on the lessee, the owner's use of
	// the PC, and the delivery of the report.
	leaseMargin = 10 * time.Minute
)

// Ask is an agent's request in an exchange.
type Ask struct {
	Agent     jobs.AgentID
	Held      []Run
	Slots     uint32
	UnitTime  time.Duration // measured on the agent; 0 if not known yet
	CopySlots uint32        // how many of the slots may get copies of late bundles
	Speed     uint32        // of one core; 1000 is a typical office PC, and 0 is unknown
	Prepared  bool          // the job is installed on the agent
	Server    bool          // the agent has no owner
	Pool      []peer.Member // the current members; optional
	// TransferBytes is the size of the agent's pending transfers, and NetworkRate the bytes a second that it can move, or 0 if
	// it knows no bound.
	TransferBytes, NetworkRate uint64
	// FailedTrials lists the bundles in which a unit failed under a trial lease.
	FailedTrials []uint64
	// Others reports whether the pool has an agent that offers cores, apart from this one and the listed ones.
	Others func(but []jobs.AgentID) bool
	// Absent is like Others, for agents that the job is open to and that are off, asleep or in use. It is optional.
	Absent func(but []jobs.AgentID) bool

	progress      map[uint64]progress                            // by held bundle; optional
	mayReturn     func(jobs.AgentID) bool                        // the agent is online or was seen lately; optional
	hasCheckpoint func(bundle uint64) bool                       // optional
	failureSample *gridv1.FailureSample                          // optional
	notStarted    bool                                           // none of the held units has started
	savedCPU      func(unit uint64) (cpu time.Duration, ok bool) // of a unit's newest checkpoint; optional
	memory        *gridv1.AgentMemory                            // optional
	preempting    bool                                           // see gridv1.ExchangeRequest
}

// answer is the lender's reply to an Ask.
type answer struct {
	lend   []Run          // new leases
	drop   []Run          // held bundles that the agent must stop running
	copies []Run          // leased bundles that must yield to other jobs
	wake   []jobs.AgentID // better agents for which work was left

	contested  []uint64 // see gridv1.ExchangeReply
	backstops  []uint64 // likewise
	health     gridv1.AgentHealth
	askAgainIn time.Duration // when the agent may get work that it was refused now; 0 if unknown

	usualMemory uint64                   // see gridv1.ExchangeReply
	outgrown    []*gridv1.OutgrownBundle // likewise
}

// lender decides which agent runs which bundle of one shard. It reads no clock and does no I/O, and it is not safe for
// concurrent use.
type lender struct {
	job     *manifest.Manifest
	leases  leaseTable
	nextNew uint64 // this bundle and the following ones were never offered to an agent

	opensAt     time.Time // until then the lender only listens for leases that other stewards granted
	claimsUntil time.Time // until then such leases may be alive, so agents may claim them
	original    bool      // no other lender has leased any of the shard
	// hadAllReports is set once the coordinator has delivered the job to this lender, or it has synced with two other stewards.
	hadAllReports bool

	runs   *runLog
	trials *trialLog
	doubt  doubt
	pace   pace
	probes map[jobs.AgentID]*probeSchedule // of the agents from which work is withheld

	suspicions map[jobs.AgentID]suspicion

	failureSample *gridv1.FailureSample // the latest; may be nil

	onHold       bool // the job was held at the last exchange
	lastExchange time.Time
	isolation    isolation
	sync         syncState
	wake         wakeState

	offline      wake.Offline // the bundles that absent PCs have seen finished; they are not leased
	waitingSince time.Time    // since when open units have had no lessee; zero if all have one
	canWake      bool         // a sleeping PC, as of canWakeAt
	canWakeAt    time.Time
}

func newLender(job *manifest.Manifest, shard uint32, opensAt time.Time, ttl time.Duration) *lender {
	first, _ := job.ShardRange(shard)
	return &lender{
		job: job, leases: newLeaseTable(ttl), nextNew: first, opensAt: opensAt, claimsUntil: opensAt.Add(ttl),
		runs: newRunLog(), trials: newTrialLog(), probes: map[jobs.AgentID]*probeSchedule{}, sync: newSyncState(),
		suspicions: map[jobs.AgentID]suspicion{},
	}
}

// round is the state of one exchange between a lender and an agent.
type round struct {
	*lender
	ask     Ask
	session *session
	ledger  *ledger.Ledger
	now     time.Time

	blame    *blame
	standing standing // of the asking agent
	yielded  bool     // it was asked to leave work to better agents
	answer   answer
}

// exchange renews the leases that an agent still holds, releases its others, and fills its free slots.
func (l *lender) exchange(ask Ask, led *ledger.Ledger, now time.Time) answer {
	l.lastExchange = now
	l.leases.expire(now)
	r := round{lender: l, ask: ask, session: l.leases.session(ask.Agent, now), ledger: led, now: now}
	lastHeartbeat := r.session.renewedAt
	r.recordFailedTrials()
	r.keepFailureSample()
	r.recordMemory()
	r.recordSpeed()
	r.renew()
	r.judgeDuplicates(lastHeartbeat)
	r.timeRuns(lastHeartbeat)
	l.pruneBacklog(led, now)

	r.blame = l.assessBlame(led, ask, now)
	r.standing, r.answer.health = r.blame.standings[ask.Agent], r.blame.health(ask.Agent)
	withheld := r.blame.withholds(ask.Agent)
	if !withheld {
		delete(l.probes, ask.Agent)
	}

	r.updateCapability()
	switch {
	case ask.Slots == 0 || l.opensIn(now) > 0:
	case withheld:
		r.probe()
	default:
		r.assign()
	}
	r.countRestarts()
	r.adviseMemory()
	return r.answer
}

// opensIn returns how long the lender will grant no leases, because it is listening or syncing with other stewards.
func (l *lender) opensIn(now time.Time) time.Duration {
	wait := l.opensAt.Sub(now)
	if l.sync.running {
		wait = max(wait, min(syncRetryAfter, l.sync.blocksUntil.Sub(now)))
	}
	return wait
}

// pruneBacklog removes finished bundles from the backlog.
func (l *lender) pruneBacklog(led *ledger.Ledger, now time.Time) {
	l.leases.forgetClosed(func(bundle uint64) bool { return isOpen(led, bundle, now) && !l.offline.Bundles[bundle] })
}

// unleasedUnits estimates the open units that no agent holds. It counts every leased bundle as fully open.
func (l *lender) unleasedUnits(led *ledger.Ledger, now time.Time) uint64 {
	open := l.unfinishedUnits(led, now)
	return open - min(open, l.leasedUnits())
}

// unfinishedUnits counts the open units that are not known to be finished elsewhere.
func (l *lender) unfinishedUnits(led *ledger.Ledger, now time.Time) uint64 {
	open := led.Counts(now).Open
	return open - min(open, l.offline.Units)
}

func (l *lender) leasedUnits() uint64 { return uint64(len(l.leases.grants)) * uint64(l.job.Bundle) }

// isOverdue reports whether a lease is so old that its lessee cannot still be working on it. The limit is twice the time that
// the bundle's units may take in sequence, because a lessee queues at most one more unit for each slot, or a few seconds of work.
func (l *lender) isOverdue(bundle uint64, since, now time.Time) bool {
	_, units := l.job.BundleUnits(bundle)
	return now.Sub(since) > 2*time.Duration(units)*l.job.Timeout+leaseMargin
}

// isOpen reports whether a bundle has open units. It is cheap for any number that an agent may send.
func isOpen(led *ledger.Ledger, bundle uint64, now time.Time) bool {
	next, ok := led.NextOpen(bundle, now)
	return ok && next == bundle
}

// unfinishedBundles iterates over the open bundles that are not known to be finished elsewhere, from the given one upwards.
func (l *lender) unfinishedBundles(led *ledger.Ledger, from uint64, now time.Time) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		bundle, ok := led.NextOpen(from, now)
		for ok && (l.offline.Bundles[bundle] || yield(bundle)) {
			bundle, ok = led.NextOpen(bundle+1, now)
		}
	}
}

// eachUnit iterates over the units of one of the shard's bundles.
func eachUnit(led *ledger.Ledger, bundle uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		terms := led.Terms()
		first := bundle * uint64(terms.Bundle)
		for unit := first; unit < min(first+uint64(terms.Bundle), terms.First+terms.Units); unit++ {
			if !yield(unit) {
				return
			}
		}
	}
}
