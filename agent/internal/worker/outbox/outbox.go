// Package outbox carries the results of finished units to the stewards:
//
//	Add ─▶ open part ─▶ ready ─▶ pack at its holders ─▶ signed report in the journal ─▶ stewards ─▶ durable
//
// The results of one lease collect in a part. A part is ready when its bundle is complete, when it is large or old, or when the
// worker expedites it. Ready parts of a shard share one pack and one report.
//
// Each pack costs a call, a disk sync and a signed receipt on each holder, however small it is. A part therefore waits for the rest of its
// bundle (maxPartAge), and a ready one for others, until the pack has 8 MiB (PackBytes). The worker sets the second wait to between 1 and
// 5 s (reportDelay). It is short while the job is new or has no units queued here, because its submitter may be waiting.
// The last results of a shard on this agent do not wait.
//
// A result counts in the backlog from Add until its report is durable or the result is discarded. Then the outbox informs the
// lease table, which ends the bundle's lease after its last unit. A result is discarded only if its job has ended, this agent
// cannot store it, or it may come from damaged files.
//
// Reports also carry the CPU time that produced no result: interrupted runs, and the agent's own overhead. They carry the
// time for which the PC was kept awake as well.
//
// When something fails:
//   - Holders do not answer: parts wait in memory. After a minute the report is journalled without enough receipts, and the
//     pack is replicated later.
//   - This agent cannot store a pack for a minute: the results are discarded, so that the units can run elsewhere.
//   - A steward refuses a report for now: it gets the manifest, the pack gets more holders, and the report is sent again.
//   - A steward refuses a report permanently: the other stewards still get it.
//
// Only the worker's goroutine may use an Outbox.
package outbox

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/when"
)

const (
	// MaxBacklog is the backlog, in bytes, at which the worker starts no more units.
	MaxBacklog = 256 << 20
	// PackBytes bounds a pack. A single part may exceed it, by less than one outcome.
	PackBytes = 8 << 20
)

// Author is the agent that signs the reports.
type Author struct {
	ID       jobs.AgentID
	Key      ed25519.PrivateKey
	Chain    func() [][]byte // its current certificate chain
	Platform string
}

// Replicator copies packs to other agents.
type Replicator interface {
	// Place stores a local blob at the members that should hold it, and returns their receipts. If there are too few, it
	// returns those with an error.
	Place(ctx context.Context, claim blobs.Claim, blob jobs.Blob, members []peer.Member) ([]record.Envelope, error)
}

// Options are the dependencies of an Outbox.
type Options struct {
	Author     Author
	Store      *records.Store
	Dir        *blobs.Dir
	Replicator Replicator
	// Rereplicate copies the pack of a journalled report to its current holders, and returns their receipts.
	Rereplicate func(ctx context.Context, report jobs.Digest) ([]record.Envelope, error)
	Stewards    *link.Stewards
	Loop        *loop.Loop
	Log         *slog.Logger

	// Delay returns how long a shard's ready results may wait for others to share their report.
	Delay func(shard jobs.ShardID, readySince time.Time) time.Duration
	// OnDurable is called for each unit whose report has become durable.
	OnDurable func(jobs.UnitID)
	// OnDiscard is called when results are discarded because this agent cannot store them. bytes is their largest part.
	OnDiscard func(shard jobs.ShardID, bytes int, err error, now time.Time)
}

// Outbox holds the results that are not durable yet.
type Outbox struct {
	o Options

	open       map[*lease.Bundle]*part
	ready      []*part
	readySince time.Time // roughly when the oldest ready part became ready
	backlog    int       // bytes

	withCosts map[*Shard]struct{} // shards with enough unreported CPU time for a report of its own

	flushes  int       // reports that are being packed and journalled
	retryAt  time.Time // no flush starts earlier, because the last one failed
	counter  uint32    // reports since the agent started
	stopping bool

	dailyReportAt time.Time // see markDailyCosts

	delivery
}

// New returns an empty Outbox.
func New(o Options) *Outbox {
	return &Outbox{o: o, open: map[*lease.Bundle]*part{}, withCosts: map[*Shard]struct{}{}, delivery: newDelivery()}
}

// Backlog returns the bytes of all results that are not durable yet.
func (o *Outbox) Backlog() int { return o.backlog }

// Result is a finished unit.
type Result struct {
	Report  record.UnitReport // Add sets its Outcome
	Outcome Outcome           // zero for a unit that was stopped before it started
	// Checkpointed is the unit's CPU time at the run's newest checkpoint; 0: the run stored none.
	Checkpointed time.Duration
}

// Add takes over the result of a unit, and marks the unit as finished in its lease table.
func (o *Outbox) Add(s *Shard, b *lease.Bundle, r Result, now time.Time) {
	stopped := ledger.IsStopped(r.Report.Failure)
	s.Leases.Finish(lease.Unit{Bundle: b, Number: r.Report.Unit}, r.Report.Failure.Failed() && !stopped)
	p := o.open[b]
	if p == nil {
		p = &part{shard: s, bundle: b, openedAt: now}
		o.open[b] = p
	}
	r.Report.Failure.Text = o.reportedText(s, r.Report.Failure.Text)
	p.add(r)
	o.backlog += r.Outcome.Size()
	if s.closed {
		delete(o.open, b)
		o.discard(p, now)
	} else if b.Complete() || p.bytes >= PackBytes {
		o.Expedite(b, now)
	}
}

// Expedite makes a bundle's finished units ready, without waiting for the rest of the bundle.
func (o *Outbox) Expedite(b *lease.Bundle, now time.Time) {
	p := o.open[b]
	if p == nil {
		return
	}
	delete(o.open, b)
	p.sort()
	if len(o.ready) == 0 {
		o.readySince = now
	}
	o.ready = append(o.ready, p)
}

// ExpediteUnits is Expedite for the bundles of a shard in which a finished unit matches.
func (o *Outbox) ExpediteUnits(s *Shard, matches func(unit uint64) bool, now time.Time) {
	for b, p := range o.open {
		if p.shard == s && slices.ContainsFunc(p.results, func(r Result) bool { return matches(r.Report.Unit) }) {
			o.Expedite(b, now)
		}
	}
}

// FlushNow ends the wait of all ready results.
func (o *Outbox) FlushNow() { o.readySince = time.Time{} }

func (o *Outbox) expediteAll(now time.Time) {
	for b := range o.open {
		o.Expedite(b, now)
	}
}

// Flush starts to pack and journal the results and costs that are due, and returns when to call Flush again. If the agent is
// leaving the grid, costs do not wait.
func (o *Outbox) Flush(ctx context.Context, leaving bool, now time.Time) (next time.Time) {
	for b, p := range o.open {
		// With a full backlog, no unit starts that could complete a bundle.
		if b.Complete() || b.Kept() || now.Sub(p.openedAt) >= maxPartAge || o.backlog >= MaxBacklog {
			o.Expedite(b, now)
		}
	}
	for !now.Before(o.flushAt()) {
		o.flush(ctx, o.takeBatch(now))
	}
	costsAt := o.reportCosts(ctx, leaving, now)
	return when.Earlier(o.flushAt(), costsAt)
}

// settle removes a part from the backlog, because its report is durable or will never exist.
func (o *Outbox) settle(p *part) {
	o.backlog -= p.bytes
	p.releaseOutcomes()
	p.shard.Leases.Reported(p.bundle, len(p.results))
}

// discard gives up a part, and accounts for its CPU time as lost.
func (o *Outbox) discard(p *part, now time.Time) {
	for _, r := range p.results {
		u := r.Report
		o.AddLostRun(p.shard, record.LostRun{
			Unit: u.Unit, Attempt: p.bundle.Attempt, CPU: u.Times.CPU, Lineage: u.Lineage, Kept: r.Checkpointed,
		}, now)
	}
	o.settle(p)
}

// CloseShard discards the results of a shard whose job has ended. Call it before the shard's leases are released. If the end of
// the job made work useless, that CPU time is still reported.
func (o *Outbox) CloseShard(s *Shard, now time.Time) {
	s.closed = true
	if !s.Leases.Empty() || s.costs.hasLostWork() {
		s.lingerUntil = when.Earlier(now.Add(lingerPeriod), s.Job.Manifest.Expires)
	}
	o.DiscardUnpacked(s, now)
	for id, r := range o.reports {
		if r.shard == s {
			o.settleReport(r)
			delete(o.reports, id)
		}
	}
}

// DiscardUnpacked discards the results of a shard that are not on their way into a pack yet.
func (o *Outbox) DiscardUnpacked(s *Shard, now time.Time) {
	for b, p := range o.open {
		if p.shard == s {
			o.Expedite(b, now)
		}
	}
	o.ready = slices.DeleteFunc(o.ready, func(p *part) bool {
		if p.shard == s {
			o.discard(p, now)
		}
		return p.shard == s
	})
}
