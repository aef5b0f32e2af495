package steward

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// Options say what a Steward needs.
type Options struct {
	Store   *records.Store
	Self    jobs.AgentID
	Members func() []peer.Member
	Wake    func(to []jobs.AgentID, job jobs.JobID)
	Lease   Lease // zero: the defaults
	// Behind reports whether this agent has yet to hear which jobs ended while it was away. It must not call the steward.
	Behind func() bool
	// Learn takes over the records that another steward of a shard has of it, and returns what that one knows beside them,
	// as NotesOf reads it; nil: nothing.
	Learn func(ctx context.Context, shard jobs.ShardID, from peer.Member) (*gridv1.NotesReply, error)
	// Tell has an exchange with another steward of a shard.
	Tell func(ctx context.Context, to peer.Member, req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error)
	// Summarize requests a summary from the steward of another shard. It is optional: without it, a failing job does not wait for
	// agents that are busy elsewhere.
	Summarize func(ctx context.Context, from peer.Member, req *gridv1.SummaryRequest) (*gridv1.SummaryReply, error)
	// Blobs returns the copies of a shard's blobs as this agent last counted them; false: it did not. nil: it never does.
	Blobs func(jobs.ShardID) (peer.BlobCounts, bool)
	// Sleepers connects the steward to the PCs that are asleep or off. It is optional.
	Sleepers Sleepers
	// CheckStewards has a shard's stewards probed, and must not block. It is optional.
	CheckStewards func(jobs.ShardID)
	Log           *slog.Logger
}

// Steward lends the shards that placement gives to this agent. It answers Steward calls.
type Steward struct {
	placement placement

	gridv1.UnimplementedStewardServer
	o   Options
	log *slog.Logger

	mu     sync.Mutex // guards the lenders; taken before the store's own lock
	shards map[jobs.ShardID]*lender
	// pastTrials keeps the failed trials of jobs that are over, until they expire.
	pastTrials map[jobs.ShardID]*trialLog
	runLogs    map[jobs.ShardID]*runLog // also of shards that another steward leases
	examples   exampleCache
	notes      notebook
	places     peer.Places // as Watch last looked
	watch      watchState
	closed     bool

	life  context.Context // ends with Close
	end   context.CancelFunc
	tasks sync.WaitGroup
}

// New returns a steward with nothing lent.
func New(o Options) *Steward {
	o.Lease = o.Lease.OrDefault()
	if o.Sleepers == nil {
		o.Sleepers = noSleepers{}
	}
	s := &Steward{
		o: o, log: o.Log.With("component", "steward"), shards: map[jobs.ShardID]*lender{}, notes: newNotebook(),
		pastTrials: map[jobs.ShardID]*trialLog{}, examples: exampleCache{}, runLogs: map[jobs.ShardID]*runLog{},
	}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// Close ends what the steward does by itself and waits for it. Twice is harmless.
func (s *Steward) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.end()
	s.tasks.Wait()
}

// spawn runs f in a goroutine that Close waits for. The caller holds the lock.
func (s *Steward) spawn(f func()) {
	if !s.closed {
		s.tasks.Go(f)
	}
}

// Seeded opens the lending of a job that the coordinator has just handed over, and wakes idle members if
// this agent is the first steward of one of its shards. Where all are at work the first may ask much later: a lender made
// only then would listen before it lends.
func (s *Steward) Seeded(job jobs.JobID) {
	s.mu.Lock()
	for shard, l := range s.shards {
		if shard.Job == job {
			l.opensAt, l.sync.blocksUntil = time.Time{}, time.Time{}
		}
	}
	s.mu.Unlock()
	j, err := s.o.Store.Job(job)
	if err != nil {
		return // it expired or was forgotten meanwhile
	}
	members := s.o.Members()
	first := false
	for n := range j.Manifest.Shards() {
		at := place{shard: jobs.ShardID{Job: job, Shard: n}}
		if at.stewards = peer.Stewards(at.shard, members); len(at.stewards) == 0 || at.stewards[0].ID != s.o.Self {
			continue
		}
		first = true
		s.mu.Lock()
		l := s.lender(j, at, time.Now())
		// An exchange that read the job before it was fresh may have made this lender just now.
		l.opensAt, l.sync.blocksUntil, l.wake.initial, l.hadAllReports = time.Time{}, time.Time{}, true, true
		s.mu.Unlock()
	}
	if first {
		s.wakeAgents(job, runnersOf(j.Manifest, members), j.Manifest.Units*uint64(j.Manifest.UnitCores()))
	}
}

// Lost ends the leases of an agent that left the pool or no longer answers.
func (s *Steward) Lost(id jobs.AgentID) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for shard, l := range s.shards {
		l.leases.endSession(id, now)
		s.wakeForBacklog(shard, l, now)
	}
}

// Lessees returns the agents that hold leases here.
func (s *Steward) Lessees() map[jobs.AgentID]bool {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[jobs.AgentID]bool{}
	for _, l := range s.shards {
		l.leases.expire(now)
		for _, id := range l.leases.lessees() {
			out[id] = true
		}
	}
	return out
}

// Circle returns whom this agent should tell when a job ends: the lessees of its lenders, and the other
// stewards of the shards that it stewards, whose lessees it does not know.
func (s *Steward) Circle(job records.Job) []peer.Member {
	members := s.o.Members()
	told := map[jobs.AgentID]bool{}
	for n := range job.Manifest.Shards() {
		shard := jobs.ShardID{Job: job.ID, Shard: n}
		stewards := peer.Stewards(shard, members)
		if !slices.ContainsFunc(stewards, func(m peer.Member) bool { return m.ID == s.o.Self }) {
			continue
		}
		for _, m := range stewards {
			told[m.ID] = true
		}
		s.mu.Lock()
		if l := s.shards[shard]; l != nil {
			for id := range l.leases.sessions {
				told[id] = true
			}
		}
		s.mu.Unlock()
	}
	return lists.Filter(members, func(m peer.Member) bool { return told[m.ID] && m.ID != s.o.Self })
}

// Sweep drops the lenders of jobs of which nothing runs any more.
func (s *Steward) Sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retireTrials()
	maps.DeleteFunc(s.shards, func(shard jobs.ShardID, _ *lender) bool { return !s.o.Store.IsRunnable(shard.Job) })
	maps.DeleteFunc(s.runLogs, func(shard jobs.ShardID, _ *runLog) bool { return !s.o.Store.IsRunnable(shard.Job) })
	s.notes.dropAll(func(shard jobs.ShardID) bool { return !s.o.Store.IsRunnable(shard.Job) })
}

// forget drops the leases of a shard that others steward now: should it come back, they may have lent it.
func (s *Steward) forget(shard jobs.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.shards, shard)
	delete(s.runLogs, shard)
	s.notes.dropShard(shard, func(*note) bool { return true })
}

// place is a shard and who stewards it now.
type place struct {
	shard    jobs.ShardID
	stewards []peer.Member
}

func (p place) keptBy(id jobs.AgentID) bool {
	return slices.ContainsFunc(p.stewards, func(m peer.Member) bool { return m.ID == id })
}

// lender returns a shard's lender, and creates it if needed. A new lender first listens for leases of other stewards, unless the
// coordinator has only just handed the job over. The caller holds the lock.
func (s *Steward) lender(job records.Job, at place, now time.Time) *lender {
	if l := s.shards[at.shard]; l != nil {
		return l
	}
	age := now.Round(0).Sub(job.Fresh).Abs() // by the wall clock, because the machine may have been suspended
	var l *lender
	if age < s.o.Lease.Period && s.untouched(at.shard, now) {
		l = newLender(job.Manifest, at.shard.Shard, now, s.o.Lease.TTL)
		l.original = true
		for _, m := range at.stewards {
			if m.ID != s.o.Self {
				l.sync.calls[m.ID] = time.Time{} // They have nothing to sync yet.
			}
		}
	} else {
		l = newLender(job.Manifest, at.shard.Shard, now.Add(s.o.Lease.listen()), s.o.Lease.TTL)
		l.wake.initial = true
		s.o.Sleepers.Refresh() // The previous steward may just have gone to sleep.
	}
	l.runs = s.runLog(at.shard)
	s.shards[at.shard] = l
	return l
}

// untouched reports whether nothing of a shard was reported yet.
func (s *Steward) untouched(shard jobs.ShardID, now time.Time) (so bool) {
	err := s.withLedger(shard, func(led *ledger.Ledger) {
		_, units := led.Units()
		so = led.Counts(now).Open == units
	})
	return err == nil && so
}
