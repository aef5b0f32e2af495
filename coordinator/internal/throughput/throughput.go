// Package throughput gathers what stewards say of the live jobs and reports the aggregate: units by status, copies of
// blobs, agents and cores. What the jobs have cost it hands on to the accounts. It only reads; a wrong number here changes
// nothing.
package throughput

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	gatherEvery = 10 * time.Second
	// watchEvery is gatherEvery while somebody follows jobs on the page.
	watchEvery = 2 * time.Second
	// doneEvery is each how many times of gatherEvery the stewards of a shard are asked in which nothing was open or lent:
	// most live jobs are done and wait for their submitters. What may change that is news, and they are asked like others
	// for newsFor.
	doneEvery  = 60
	noTurn     = -1 // a round in which it is the turn of none
	newsFor    = time.Minute
	askTimeout = 5 * time.Second
	// maxMicros bounds what a steward says of CPU time, so that a sum of it is a time.Duration.
	maxMicros = uint64(math.MaxInt64 / (1 << 20) / time.Microsecond)
)

// Options say what a Gatherer needs.
type Options struct {
	Store    *records.Store
	Members  func() []peer.Member
	Dial     func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	Register prometheus.Registerer
	// Machines returns the enrolled agents that have neither left nor been revoked. It is optional.
	Machines func() []*gridv1.EnrolledMachine
	// Watched reports whether somebody follows jobs now; nil: nobody ever does.
	Watched func() bool
	// Saw is told what each look saw; nil: nobody is.
	Saw func(accounts.Look, time.Time)
	// Health receives the health of the live jobs after each round. It is optional.
	Health func([]JobHealth)
	// CheckStewards has a shard's stewards probed, and must not block. It is optional.
	CheckStewards func(jobs.ShardID)
	Log           *slog.Logger
}

// Gatherer asks stewards and keeps the last answers.
type Gatherer struct {
	o       Options
	log     *slog.Logger
	metrics metrics

	spent     map[jobs.ShardID]uint64   // all CPU time in the account that was handed on last; gather's own
	sightings map[jobs.AgentID]sighting // of enrolled office PCs; used only by gather
	silent    map[jobs.ShardID]bool     // shards whose stewards did not answer their last poll; used only by gather

	mu    sync.Mutex                            // guards everything below
	pool  pool                                  // of the last round
	last  map[jobs.ShardID]*gridv1.SummaryReply // of live jobs, without accounts
	paces map[jobs.JobID]*pace.Pace             // of those of which something is open
	news  map[jobs.JobID]time.Time              // the last of each, while it is not older than newsFor
}

// New returns a gatherer whose metrics are registered.
func New(o Options) *Gatherer {
	g := &Gatherer{
		o: o, log: o.Log.With("component", "throughput"), spent: map[jobs.ShardID]uint64{},
		last: map[jobs.ShardID]*gridv1.SummaryReply{}, paces: map[jobs.JobID]*pace.Pace{}, news: map[jobs.JobID]time.Time{},
	}
	g.metrics = newMetrics(o.Register)
	return g
}

// Run gathers until ctx ends.
func (g *Gatherer) Run(ctx context.Context) {
	const watches = int(gatherEvery / watchEvery)
	ticks := time.Tick(watchEvery)
	for tick := 0; ; tick++ {
		if tick%watches == 0 {
			g.gather(ctx, tick/watches%doneEvery)
		} else if g.o.Watched != nil && g.o.Watched() {
			g.gather(ctx, noTurn)
		}
		if !await.Next(ctx, ticks) {
			return
		}
	}
}

// turn is in which of doneEvery rounds a shard is asked about that is done, so that they are not all at once.
func turn(shard jobs.ShardID) int {
	return int(binary.BigEndian.Uint32(shard.Job[:]) % doneEvery)
}

// News has the stewards of a job asked soon, even if all of it was done: a ruling, a cancel or a seal has come. Of a job
// that is new nobody has said yet that it is done.
func (g *Gatherer) News(job jobs.JobID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last[jobs.ShardID{Job: job}] != nil {
		g.news[job] = time.Now()
	}
}

// gather polls the shards of the live jobs that are not archived. A shard that is done is polled only in its turn.
func (g *Gatherer) gather(ctx context.Context, round int) {
	began := time.Now()
	agents := g.surveyPool(began)
	totals, totalsErr := g.o.Store.Query().Totals()
	live := g.o.Store.UnarchivedJobs()
	shards := map[jobs.ShardID]*gridv1.SummaryReply{}
	look := accounts.Look{
		Jobs: live, Accounts: map[jobs.ShardID][]ledger.HourSpend{}, Cores: offered(agents.members), OfflineCores: agents.offlineCores(),
	}
	hung := map[jobs.AgentID]bool{} // not waited for again in this round: one may be the first steward of many shards
	silent, hasStewards := map[jobs.ShardID]bool{}, agents.hasStewards()
	for _, j := range live {
		if !hasStewards { // All agents are asleep or off, so there is nobody to poll.
			break
		}
		for n := range j.Manifest.Shards() {
			shard := jobs.ShardID{Job: j.ID, Shard: n}
			if g.done(shard) && turn(shard) != round {
				if g.silent[shard] {
					silent[shard] = true
				}
				continue
			}
			reply, spent := g.ask(ctx, shard, agents.members, hung)
			if reply != nil {
				shards[shard] = reply
			} else {
				silent[shard] = true
				g.metrics.silent.Inc()
			}
			if spent != nil {
				look.Accounts[shard] = spent
			}
		}
	}
	g.silent = silent
	g.metrics.silentShards.Set(float64(len(silent)))
	g.metrics.rounds.Observe(time.Since(began).Seconds())
	if g.o.Saw != nil && ctx.Err() == nil {
		g.o.Saw(look, time.Now())
	}
	health := g.finishRound(live, agents, shards, began)
	if totalsErr != nil {
		g.log.Warn("cannot count the archived jobs; the gauges keep their last values", "err", totalsErr)
	} else {
		g.metrics.show(totals, live, agents, shards)
	}
	if g.o.Health != nil && ctx.Err() == nil {
		g.o.Health(health)
	}
}

// finishRound stores the summaries of a round that started at began, and returns the health of the live jobs. It adds
// to shards the earlier summaries that still apply.
func (g *Gatherer) finishRound(live []records.Job, agents pool, shards map[jobs.ShardID]*gridv1.SummaryReply, began time.Time) []JobHealth {
	g.mu.Lock()
	defer g.mu.Unlock()
	polled := make(map[jobs.JobID]bool, len(live))
	for _, job := range live {
		polled[job.ID] = true
	}
	maps.DeleteFunc(g.spent, func(shard jobs.ShardID, _ uint64) bool { return !polled[shard.Job] })
	for shard, old := range g.last {
		if polled[shard.Job] && shards[shard] == nil {
			shards[shard] = old // nobody answered this time, or was asked
		}
	}
	health := make([]JobHealth, len(live))
	for i, job := range live {
		health[i] = healthOf(job, g.last, shards, began)
	}
	g.last, g.pool = shards, agents
	maps.DeleteFunc(g.news, func(_ jobs.JobID, came time.Time) bool { return came.Before(began.Add(-newsFor)) })
	g.keepPace(live, time.Now())
	return health
}

// keepPace notes how far the jobs are that are not done. The caller holds mu.
func (g *Gatherer) keepPace(live []records.Job, now time.Time) {
	paces := map[jobs.JobID]*pace.Pace{}
	for _, j := range live {
		c := countOf(g.polledShards(j))
		if !c.Known || c.Open == 0 {
			continue
		}
		p := g.paces[j.ID]
		if p == nil {
			p = &pace.Pace{}
		}
		p.Add(now, pace.Progress{Done: c.done(), Open: c.Open, Running: c.Lent, Held: c.Held})
		paces[j.ID] = p
	}
	g.paces = paces
}

// done reports whether a steward said last that nothing of a shard is open or lent, and no news came since.
func (g *Gatherer) done(shard jobs.ShardID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	last := g.last[shard]
	_, news := g.news[shard.Job]
	return !news && last != nil && last.GetOpen() == 0 && last.GetLent() == 0
}

// Count is what stewards said last of a whole job.
type Count struct {
	Open, Accepted, Failed uint64
	Lent                   uint64
	Agents                 int           // that have units of it
	CPU                    time.Duration // of accepted outcomes
	Held                   bool          // no shard with open units starts any
	FailureLimit           bool          // a shard has reached max_failures
	Known                  bool          // of all shards
	pace.Estimate
}

// Finished reports whether no unit is known to be open, and all shards have been counted.
func (c Count) Finished() bool { return c.Known && c.Open == 0 }

func (c Count) done() uint64 { return c.Accepted + c.Failed }

// Job returns the counts of a job, which may be archived.
func (g *Gatherer) Job(job records.Job) (Count, error) {
	archived, err := g.archivedShards(job)
	if err != nil {
		return Count{}, err
	}
	if archived == nil {
		return g.Polled(job), nil
	}
	return countOf(archived), nil
}

// Polled is Job for a job that is not archived. It adds up the stewards' last summaries.
func (g *Gatherer) Polled(job records.Job) Count {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := countOf(g.polledShards(job))
	if p := g.paces[job.ID]; p != nil {
		c.Estimate = p.Estimate(time.Now())
	}
	return c
}

// archivedShards returns the summaries from a job's tally, or nil if the job is not archived.
func (g *Gatherer) archivedShards(job records.Job) (shards []*gridv1.SummaryReply, err error) {
	for n := range job.Manifest.Shards() {
		summary, err := steward.ReadArchivedSummary(g.o.Store, job, n)
		if err != nil || summary == nil {
			return nil, err
		}
		shards = append(shards, summary)
	}
	return shards, nil
}

// polledShards returns the last summary of each shard. The caller holds mu.
func (g *Gatherer) polledShards(job records.Job) []*gridv1.SummaryReply {
	shards := make([]*gridv1.SummaryReply, job.Manifest.Shards())
	for n := range shards {
		shards[n] = g.last[jobs.ShardID{Job: job.ID, Shard: uint32(n)}]
	}
	return shards
}

// countOf adds up the shards of a job.
func countOf(shards []*gridv1.SummaryReply) Count {
	c := Count{Known: true, Held: true}
	var lessees map[string]bool
	for _, s := range shards {
		c.Known = c.Known && s != nil
		c.Open += s.GetOpen()
		c.Accepted += s.GetAccepted() + s.GetSealed()
		c.Failed += s.GetFailed()
		c.CPU += time.Duration(min(s.GetUsefulCpuUs(), maxMicros)) * time.Microsecond
		if s.GetOpen() == 0 {
			continue // who holds leases of what is done has not been told yet
		}
		c.Lent += s.GetLent()
		c.Held = c.Held && (s.GetHeld() || s.GetFailureLimitReached())
		c.FailureLimit = c.FailureLimit || s.GetFailureLimitReached()
		for _, id := range s.GetLessees() {
			if lessees == nil {
				lessees = map[string]bool{}
			}
			lessees[string(id)] = true
		}
	}
	c.Agents, c.Held = len(lessees), c.Held && c.Open > 0
	return c
}

// Leases returns the jobs that each agent held units of when the stewards were last asked.
func (g *Gatherer) Leases() map[jobs.AgentID][]jobs.JobID {
	g.mu.Lock()
	defer g.mu.Unlock()
	leases := map[jobs.AgentID][]jobs.JobID{}
	for shard, s := range g.last {
		for _, lessee := range s.GetLessees() {
			if id, err := jobs.KeyIDFromBytes(lessee); err == nil && s.GetOpen() > 0 {
				leases[id] = append(leases[id], shard.Job)
			}
		}
	}
	return leases
}

// Shards returns a summary for each shard of a job, which may be archived. An entry is nil until a steward has answered. The
// summaries must not be changed.
func (g *Gatherer) Shards(job records.Job) ([]*gridv1.SummaryReply, error) {
	if archived, err := g.archivedShards(job); err != nil || archived != nil {
		return archived, err
	}
	return g.PolledShards(job), nil
}

// PolledShards is Shards for a job that is not archived.
func (g *Gatherer) PolledShards(job records.Job) []*gridv1.SummaryReply {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.polledShards(job)
}

// ask returns what the first steward says that answers, and what the shard has cost; nil: that is as it was. If it is not
// what it was before, the other stewards are asked too: what is spent goes into counters that never fall, so no steward
// that lies, or has just begun to learn, decides that alone.
func (g *Gatherer) ask(ctx context.Context, shard jobs.ShardID, members []peer.Member, hung map[jobs.AgentID]bool) (first *gridv1.SummaryReply, spent []ledger.HourSpend) {
	before, known := g.spent[shard]
	var said [][]ledger.HourSpend
	var firstTotal uint64
	for _, m := range peer.Stewards(shard, members) {
		if hung[m.ID] {
			continue
		}
		reply, err := g.askOne(ctx, shard, m)
		hung[m.ID] = errors.Is(err, context.DeadlineExceeded)
		var account []ledger.HourSpend
		if err == nil {
			account, err = steward.AccountFromProto(reply.GetAccount())
		}
		if err != nil {
			g.log.Debug("a steward does not answer", "shard", shard, "steward", m.ID, "err", err)
			if g.o.CheckStewards != nil {
				g.o.CheckStewards(shard) // Waiting commands get their list of members from the coordinator.
			}
			continue
		}
		if first == nil {
			reply.Account = nil
			reply.Open, reply.Accepted, reply.Failed = steward.ShownCounts(reply)
			first, firstTotal = reply, totalOf(account)
		}
		if reply.GetOffline() > 0 && (!known || totalOf(account) < before) {
			continue // Sleeping PCs have the reports that its account lacks.
		}
		said = append(said, account)
		if known && totalOf(account) == before || len(said) == 2 && totalOf(said[0]) == totalOf(account) {
			said = said[len(said)-1:]
			break
		}
	}
	if spent = between(said, before, known); spent != nil {
		g.spent[shard] = totalOf(spent)
	}
	if firstTotal > g.spent[shard] {
		g.awaitLaggards(shard)
	}
	return first, spent
}

// awaitLaggards keeps polling a shard whose latest reports have reached only its first steward. If the shard has just
// finished, their CPU time would otherwise be missing until its next turn.
func (g *Gatherer) awaitLaggards(shard jobs.ShardID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := g.last[shard]; last == nil || last.GetOpen() > 0 {
		g.news[shard.Job] = time.Now()
	}
}

// between returns the account in the middle of three. Of two it is the one nearer to what was before, or the smaller one
// where nothing was known; nil: they differ in opposite directions.
func between(said [][]ledger.HourSpend, before uint64, known bool) []ledger.HourSpend {
	slices.SortFunc(said, func(a, b []ledger.HourSpend) int { return cmp.Compare(totalOf(a), totalOf(b)) })
	switch {
	case len(said) == 0:
		return nil
	case len(said) == 2 && known && totalOf(said[0]) < before && before < totalOf(said[1]):
		return nil
	case len(said) == 2 && known && totalOf(said[1]) <= before:
		return said[1]
	}
	return said[(len(said)-1)/2]
}

func totalOf(account []ledger.HourSpend) (sum uint64) {
	for _, h := range account {
		sum += h.Total()
	}
	return sum
}

func (g *Gatherer) askOne(ctx context.Context, shard jobs.ShardID, m peer.Member) (*gridv1.SummaryReply, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := g.o.Dial(m.Address, m.ID)
	if err != nil {
		return nil, err
	}
	return gridv1.NewStewardClient(conn).Summary(ctx, &gridv1.SummaryRequest{Shard: records.ShardToProto(shard)})
}
