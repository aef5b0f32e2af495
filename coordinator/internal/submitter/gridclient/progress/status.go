// Package progress reads the status of jobs and units from their stewards: once (status.go, units.go), repeatedly (follow.go), or in
// one loop for all callers that wait (poller.go).
package progress

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// parallelJobs and parallelShards bound the questions under way at the same time.
	parallelJobs   = 4
	parallelShards = 4
)

// The states of a job.
const (
	StateRunning    = "running"
	StateHeld       = "held"       // units are open, and none starts until the job is released; see also Status.Stranded
	StateDone       = "done"       // every unit is accepted
	StateIncomplete = "incomplete" // nothing is open, and not every unit is accepted
	StateSealed     = "sealed"
	StateCancelled  = "cancelled"
	StateExpired    = "expired"
	StateUnknown    = "unknown" // not all shards have a steward that answers
)

// Status is what the stewards say of a job, all shards together.
type Status struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	State     string    `json:"state"` // one of the states above
	Units     uint64    `json:"units"`
	Open      uint64    `json:"open"`
	Accepted  uint64    `json:"accepted"`
	Failed    uint64    `json:"failed"`
	Conflict  uint64    `json:"conflict"` // always 0; scripts may read the key
	Differs   uint64    `json:"differs"`
	Lent      uint64    `json:"lent"`
	Agents    int       `json:"agents"`
	CPU       float64   `json:"useful_cpu_seconds"`
	Keepers   int       `json:"stewards"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`
	Submitter string    `json:"submitter"` // key ID; an operator sees the jobs of all

	// FailureLimit is set if the job is held because too many units failed.
	FailureLimit bool `json:"failure_limit_reached,omitempty"`
	// Stranded is set if the job is held permanently, because all machines for which it was encrypted are revoked.
	Stranded bool `json:"machines_revoked,omitempty"`
	// Offline is how many of the finished units have their results on PCs that are asleep or off.
	Offline uint64 `json:"results_offline,omitempty"`
	// Waiting explains why no unit of a running job runs, which waiting.Explain finds out, or why a finished job cannot be read yet.
	Waiting string `json:"waiting,omitempty"`
	// Preparing is set by waiting.Explain if agents are fetching or installing the waiting job, so that it will start without help.
	Preparing bool `json:"-"`
	// CommandMissing is set by waiting.Explain if every machine that could run the job lacks its command. Waiting then names the command.
	CommandMissing bool `json:"command_missing,omitempty"`
	// RegionMissing is the same for the job's time zone or locale. Waiting then includes the remedy.
	RegionMissing bool `json:"region_missing,omitempty"`
	// WithoutKeepAwake is set by waiting.Explain; see why.Explanation.
	WithoutKeepAwake int `json:"-"`
	// Undecided is set while the job has only failed on one or two PCs, and waits for others.
	Undecided Undecided `json:"undecided,omitzero"`

	FailedRuns uint64     `json:"-"` // also of units that are retried
	Job        jobs.JobID `json:"-"`
	Spent      float64    `json:"-"` // CPU seconds of all reports
	Lessees    string     `json:"-"` // concatenated key IDs of the agents that hold leases

	// Confirmed is set if enough stewards of every shard agree that nothing is open; see standing.
	Confirmed bool `json:"-"`

	perhaps bool                // nothing is open: by one steward of each shard
	told    bool                // some steward knows what ended the job
	times   *[]*gridv1.RunTimes // a pointer keeps Status comparable
}

// ShardTimes returns the run times of the shards that have any, unless the job has ended.
func (s *Status) ShardTimes() []*gridv1.RunTimes {
	if s.times == nil || s.Ended() {
		return nil
	}
	return *s.times
}

// Done returns how many units will not run any more.
func (s *Status) Done() uint64 { return s.Accepted + s.Failed }

// Over reports whether nothing of the job will run any more, unless a person lifts its failure limit.
func (s *Status) Over() bool {
	switch s.State {
	case StateDone, StateIncomplete:
		return s.Confirmed
	case StateHeld:
		return s.Stranded || s.FailureLimit && s.Lent == 0
	}
	return s.Ended()
}

// Ended reports whether the job has ended as a whole.
func (s *Status) Ended() bool {
	return s.State == StateSealed || s.State == StateCancelled || s.State == StateExpired
}

// Complete reports whether every unit was accepted.
func (s *Status) Complete() bool { return s.State == StateDone || s.State == StateSealed }

// Tracker asks stewards for counts and reports.
type Tracker struct {
	conn    *connection.Conn
	jobs    *catalog.Catalog
	waker   *sleepers.Waker
	lessees lesseeCache
	poller  poller
}

// New returns a tracker that pulls reports into a catalog.
func New(conn *connection.Conn, jobs *catalog.Catalog, waker *sleepers.Waker) *Tracker {
	return &Tracker{conn: conn, jobs: jobs, waker: waker}
}

// Statuses asks for the state of all jobs.
func (t *Tracker) Statuses(ctx context.Context, list []records.Job) []Status {
	all := make([]Status, len(list))
	await.Each(len(list), parallelJobs, func(i int) { all[i] = t.Status(ctx, list[i]) })
	unheard := func(s Status) bool { return s.told && t.Ended(s.Job, s.Expires) == "" }
	if slices.ContainsFunc(all, unheard) && t.jobs.RefreshJobs(ctx, list...) == nil {
		for i := range all {
			all[i].State = cmp.Or(t.Ended(all[i].Job, all[i].Expires), all[i].State)
		}
	}
	return all
}

// Status asks the stewards of each shard. What ended the job as a whole is in the records that are here.
func (t *Tracker) Status(ctx context.Context, job records.Job) Status {
	m := job.Manifest
	s := Status{
		Job: job.ID, ID: job.ID.String(), Name: m.Name, State: StateUnknown,
		Units: m.Units, Created: m.Created, Expires: m.Expires, Submitter: m.Submitter.String(),
	}
	shards := make([]standing, m.Shards())
	await.Each(len(shards), parallelShards, func(n int) {
		shards[n] = t.standing(ctx, jobs.ShardID{Job: job.ID, Shard: uint32(n)}) // a job's shards are a uint32
	})
	s.add(shards)
	if t.holdIfStranded(job, &s); !s.Stranded {
		s.Undecided = t.undecided(job, shards)
	}
	s.State = cmp.Or(t.Ended(job.ID, m.Expires), s.State)
	if s.FinishedOffline() {
		s.Waiting = offlineText(s.Offline)
	}
	return s
}

// holdIfStranded sets Status.Stranded. Stewards do not know that no agent will ever take the job's open units.
func (t *Tracker) holdIfStranded(job records.Job, s *Status) {
	if s.Stranded = (s.State == StateRunning || s.State == StateHeld) && why.IsStranded(job.Manifest, t.jobs.Store.Revoked()); s.Stranded {
		s.State, s.Lent, s.Agents, s.Lessees = StateHeld, 0, 0, ""
	}
}

// FinishedOffline reports whether all units are finished, but the reports of some are only on absent PCs. The job is not Over
// until they are back.
func (s *Status) FinishedOffline() bool {
	return s.Offline > 0 && (s.State == StateDone || s.State == StateIncomplete)
}

// add sums up what is known of each shard.
func (s *Status) add(shards []standing) {
	agents := map[string]bool{}
	answered, held := 0, true
	s.Confirmed, s.perhaps = true, true
	for _, shard := range shards {
		s.Confirmed = s.Confirmed && shard.agreed
		s.perhaps = s.perhaps && shard.perhaps
		r := shard.reply
		if r == nil {
			continue
		}
		answered++
		s.told = s.told || r.GetSealed() > 0 || r.GetDead() > 0
		open, accepted, failed := steward.ShownCounts(r)
		s.Open += open
		s.Offline += r.GetOpen() - open
		s.Accepted += accepted + r.GetSealed()
		s.Failed += failed
		s.Differs += r.GetDiffers()
		s.Lent += r.GetLent()
		s.CPU += float64(r.GetUsefulCpuUs()) / 1e6
		s.Spent += float64(r.GetCpuUs()) / 1e6
		s.Keepers = int(r.GetStewards())
		for _, hour := range r.GetAccount() {
			s.FailedRuns += hour.GetSpend().GetFailedRuns()
		}
		if times := r.GetRunTimes(); times != nil {
			s.times = new(append(s.ShardTimes(), times))
		}
		if open == 0 {
			continue // who holds leases has not been told yet
		}
		held = held && (r.GetHeld() || r.GetFailureLimitReached())
		s.FailureLimit = s.FailureLimit || r.GetFailureLimitReached()
		for _, id := range r.GetLessees() {
			agents[string(id)] = true
		}
	}
	s.Agents, s.Lessees = len(agents), strings.Join(slices.Collect(maps.Keys(agents)), "")
	if answered == len(shards) {
		s.State = StateOf(s.Units, s.Accepted, s.Open, held)
	}
}

// StateOf names the state of a job whose counts are known, and which has not ended as a whole.
func StateOf(units, accepted, open uint64, held bool) string {
	switch {
	case open > 0 && held:
		return StateHeld
	case open > 0:
		return StateRunning
	case accepted == units:
		return StateDone
	}
	return StateIncomplete
}

// Ended returns what ended a job as a whole: StateExpired, StateCancelled, StateSealed, or "".
func (t *Tracker) Ended(id jobs.JobID, expires time.Time) string {
	switch cancelled, sealed := t.jobs.Store.UnarchivedOver(id); {
	case time.Now().After(expires):
		return StateExpired
	case cancelled:
		return StateCancelled
	case sealed:
		return StateSealed
	}
	return ""
}

// standing is what the stewards of a shard say of it.
type standing struct {
	reply   *gridv1.SummaryReply // nil: none answers
	agreed  bool                 // two of them, or the only one, say that nothing is open
	perhaps bool                 // one of them says so
}

// standing asks a shard's stewards or, if none answers, the coordinator.
func (t *Tracker) standing(ctx context.Context, shard jobs.ShardID) standing {
	s := t.askStewards(ctx, shard)
	if s.reply == nil {
		s.reply = t.offlineSummary(ctx, shard)
	}
	return s
}

// askStewards asks two stewards, and the others if those two disagree.
func (t *Tracker) askStewards(ctx context.Context, shard jobs.ShardID) standing {
	members := t.conn.Members()
	stewards, enough := recordSources(shard, members)
	replies := make([]*gridv1.SummaryReply, len(stewards))
	ask := func(ctx context.Context, i int) (err error) {
		replies[i], err = t.Summary(ctx, shard, stewards[i])
		return err
	}
	// Who does not answer is no error here: its reply is missing.
	_, _ = connection.AskPeers(ctx, len(stewards), enough, ask)
	if !connection.HasStewards(members) {
		return mostComplete(replies)
	}
	if differ(replies) {
		rest := slices.DeleteFunc(indexes(len(replies)), func(i int) bool { return replies[i] != nil })
		askRest := func(ctx context.Context, i int) error { return ask(ctx, rest[i]) }
		_, _ = connection.AskPeers(ctx, len(rest), len(rest), askRest)
	}
	return unite(replies)
}

func indexes(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

func differ(replies []*gridv1.SummaryReply) bool {
	var first *gridv1.SummaryReply
	for _, r := range replies {
		switch {
		case r == nil:
		case first == nil:
			first = r
		case r.GetOpen() != first.GetOpen():
			return true
		}
	}
	return false
}

// unite makes one of what the stewards of a shard say, the first choice first; nil is one that did not answer.
// One alone may be wrong, whichever way: what counts is that of the median of three. Of two, the one who knows
// more is believed.
func unite(replies []*gridv1.SummaryReply) standing {
	var answers []*gridv1.SummaryReply
	closed := 0
	for _, r := range replies {
		if r == nil {
			continue
		}
		answers = append(answers, r)
		if r.GetOpen() == 0 {
			closed++
		}
	}
	if len(answers) == 0 {
		return standing{}
	}
	if i := slices.IndexFunc(answers, func(r *gridv1.SummaryReply) bool { return len(r.GetKeepers()) > 0 }); i >= 0 && closed == len(answers) {
		return standing{reply: answers[i], agreed: closed >= min(2, len(replies)), perhaps: true} // A steward without the tally may lack reports.
	}
	lender := answers[0]
	slices.SortStableFunc(answers, func(a, b *gridv1.SummaryReply) int { return cmp.Compare(a.GetOpen(), b.GetOpen()) })
	reply := answers[(len(answers)-1)/2]
	reply.Lent, reply.Lessees = lender.GetLent(), lender.GetLessees() // the first one lends
	reply.Held, reply.FailureLimitReached = lender.GetHeld(), lender.GetFailureLimitReached()
	reply.AwaitsOtherAgents, reply.FailureSample = lender.GetAwaitsOtherAgents(), lender.GetFailureSample()
	reply.RunTimes = lender.GetRunTimes()
	return standing{reply: reply, agreed: closed >= min(2, len(replies)), perhaps: closed > 0}
}

// mostComplete is unite for drained agents, of which most have only some of the records. Settle checks the reply.
func mostComplete(replies []*gridv1.SummaryReply) (best standing) {
	for _, r := range replies {
		if r != nil && (best.reply == nil || r.GetOpen() < best.reply.GetOpen()) {
			best = standing{reply: r, perhaps: r.GetOpen() == 0}
		}
	}
	return best
}

// Settle looks at the records of a job themselves where one steward says that nothing of it is open and no other
// says the same. Agents signed those, so that one steward suffices.
func (t *Tracker) Settle(ctx context.Context, job records.Job, s *Status) {
	if !s.perhaps || s.Confirmed || t.Ended(job.ID, s.Expires) != "" {
		return
	}
	tally := map[ledger.Status]uint64{}
	if err := t.EachOwnUnit(ctx, job, func(_ uint64, u ledger.Unit) { tally[u.Status]++ }); err != nil {
		return // it is not known better now
	}
	s.Open, s.Accepted, s.Failed = tally[ledger.Open], tally[ledger.Accepted], tally[ledger.Failed]
	switch {
	case s.Open > 0:
		s.State = StateRunning
		t.holdIfStranded(job, s)
		return
	case s.Accepted == s.Units:
		s.State = StateDone
	default:
		s.State = StateIncomplete
	}
	s.Confirmed, s.Stranded = true, false
}

// Same reports whether two states show the same.
func (s *Status) Same(o Status) bool {
	o.Confirmed, o.perhaps, o.told, o.Spent, o.Lessees = s.Confirmed, s.perhaps, s.told, s.Spent, s.Lessees
	o.FailedRuns, o.Undecided, o.times = s.FailedRuns, s.Undecided, s.times
	return *s == o
}

// ShardSummary returns the combined summary of a shard's stewards, or nil if none answers.
func (t *Tracker) ShardSummary(ctx context.Context, shard jobs.ShardID) *gridv1.SummaryReply {
	return t.standing(ctx, shard).reply
}
