package outbox

import (
	"context"
	"maps"
	"time"

	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/record"
	"idlegrid/jobs/when"
)

const (
	pushTimeout = 30 * time.Second
	// pushInterval is how often the outbox checks its reports while it has any.
	pushInterval = time.Second
	// pushRetryDelay follows a failed push or a refusal. After refusals it doubles, up to maxPushRetryDelay.
	pushRetryDelay    = 2 * time.Second
	maxPushRetryDelay = time.Minute
	// These bound one push. A single report may be larger, up to record.MaxPayload.
	maxPushReports = 64
	maxPushBytes   = 1 << 20
	// lenderTimeout is how long the steward that granted the leases may ignore a report that enough other stewards have.
	lenderTimeout = 5 * time.Minute
	// refusalTimeout is how long stewards may refuse a report before it stops counting in the backlog.
	refusalTimeout = 5 * time.Minute
)

// delivery is the state of sending journalled reports to stewards.
type delivery struct {
	reports map[jobs.Digest]*report
	checkAt time.Time
	// busyUntil has the stewards that get no push for now, because one is in flight or the last one failed.
	busyUntil map[jobs.AgentID]time.Time
}

func newDelivery() delivery {
	return delivery{reports: map[jobs.Digest]*report{}, busyUntil: map[jobs.AgentID]time.Time{}}
}

// report is a journalled report that some stewards have yet to accept.
type report struct {
	offer records.WithChains
	shard *Shard
	parts []*part // until the report is durable
	// answers has true for each steward that accepted the report, and false for each that refused it permanently.
	answers   map[jobs.AgentID]bool
	durableAt time.Time

	awaitsLenderSince time.Time

	refusals      int // temporary ones, in a row
	refusedSince  time.Time
	retryAt       time.Time
	rereplicating bool
}

// push is the reports that one steward gets in one call.
type push struct {
	to      peer.Member
	reports []*report
	offers  []records.WithChains // copies, because a report's receipts may be replaced during the call
	bytes   int
}

func (p *push) addIfRoom(r *report) {
	size := len(r.offer.Envelope.Payload)
	if len(p.reports) == 0 || len(p.reports) < maxPushReports && p.bytes+size <= maxPushBytes {
		p.reports, p.offers = append(p.reports, r), append(p.offers, r.offer)
		p.bytes += size
	}
}

// Undelivered returns the number of journalled reports that are not durable yet.
func (o *Outbox) Undelivered() (n int) {
	for _, r := range o.reports {
		if r.durableAt.IsZero() {
			n++
		}
	}
	return n
}

func (o *Outbox) journalled(b batch, offer records.WithChains) {
	for _, p := range b.parts {
		p.releaseOutcomes() // They are in the pack now.
	}
	o.reports[offer.Envelope.ID()] = &report{offer: offer, shard: b.shard, parts: b.parts, answers: map[jobs.AgentID]bool{}}
	o.checkAt = time.Time{}
}

// Deliver settles the reports that have become durable, which may end leases, and starts the pushes that are due. It returns
// when to call Deliver again.
func (o *Outbox) Deliver(ctx context.Context, now time.Time) time.Time {
	if len(o.reports) > 0 && !now.Before(o.checkAt) {
		o.checkAt = now.Add(pushInterval)
		maps.DeleteFunc(o.busyUntil, func(_ jobs.AgentID, until time.Time) bool { return !now.Before(until) })
		for id, p := range o.planPushes(now) {
			if _, busy := o.busyUntil[id]; !busy {
				o.startPush(ctx, p)
			}
		}
	}
	if len(o.reports) == 0 {
		return when.Never()
	}
	return o.checkAt
}

// planPushes forgets the reports that need no more pushes, and returns the next push for each steward.
func (o *Outbox) planPushes(now time.Time) map[jobs.AgentID]*push {
	needed := peer.Needed(o.o.Stewards.Members())
	pushes := map[jobs.AgentID]*push{}
	for id, r := range o.reports {
		stewards := o.o.Stewards.Of(r.shard.ID)
		if r.shard.gone(now) || o.checkDelivery(r, stewards, needed, now) {
			o.settleReport(r)
			delete(o.reports, id)
			continue
		}
		for _, m := range stewards {
			if _, answered := r.answers[m.ID]; answered || r.rereplicating || now.Before(r.retryAt) {
				continue
			}
			if pushes[m.ID] == nil {
				pushes[m.ID] = &push{to: m}
			}
			pushes[m.ID].addIfRoom(r)
		}
	}
	return pushes
}

// checkDelivery settles a report that has become durable, and reports whether it needs no more pushes.
//
// A report is durable when enough stewards have accepted it and the steward that granted the leases has answered. Until then
// the leases are renewed, or that steward would grant them to another agent.
func (o *Outbox) checkDelivery(r *report, stewards []peer.Member, needed int, now time.Time) (finished bool) {
	accepted, allAnswered, lenderAnswered := 0, len(stewards) > 0, true
	for _, m := range stewards {
		if m.ID == o.o.Author.ID {
			r.answers[m.ID] = true // The journal is this steward's ledger.
		}
		if accepts, answered := r.answers[m.ID]; accepts {
			accepted++
		} else if !answered {
			allAnswered = false
			lenderAnswered = lenderAnswered && m.ID != r.shard.Link.Steward()
		}
	}
	switch {
	case !r.durableAt.IsZero():
	case allAnswered || accepted >= needed && lenderAnswered:
		o.settleReport(r)
		r.durableAt = now
	case accepted >= needed:
		o.awaitLender(r, now)
	case r.refusals > 0 && now.Sub(r.refusedSince) >= refusalTimeout:
		o.removeFromBacklog(r)
	}
	// Stewards that still lack the report after the linger period get it from each other.
	return allAnswered || !r.durableAt.IsZero() && now.Sub(r.durableAt) >= lingerPeriod
}

func (o *Outbox) settleReport(r *report) {
	for _, p := range r.parts {
		for _, result := range p.results {
			o.o.OnDurable(jobs.UnitID{Job: r.shard.ID.Job, Unit: result.Report.Unit})
		}
		o.settle(p)
	}
	r.parts = nil
}

// awaitLender fails over from a steward that grants leases but accepts no reports. Its reports would fill the backlog, and
// then no unit of any job could start.
func (o *Outbox) awaitLender(r *report, now time.Time) {
	if r.awaitsLenderSince.IsZero() {
		r.awaitsLenderSince = now
	}
	link := r.shard.Link
	if link.SkipsSteward() || now.Sub(r.awaitsLenderSince) < lenderTimeout {
		return
	}
	o.o.Log.Warn("a steward grants leases but accepts no reports; failing over to another", "shard", r.shard.ID, "steward", link.Steward())
	link.Distrust(now)
	r.awaitsLenderSince = now // The next steward gets as much time.
}

// removeFromBacklog stops counting a report whose pack no holder has room for, so that a few large results do not keep all
// units from starting. The pack is in the local store. The leases stay, because other agents would find no room either.
func (o *Outbox) removeFromBacklog(r *report) {
	for _, p := range r.parts {
		o.backlog -= p.bytes
		p.bytes = 0
	}
}

func (o *Outbox) startPush(ctx context.Context, p *push) {
	o.busyUntil[p.to.ID] = when.Never()
	o.o.Loop.Go(func() loop.Event {
		refusals, err := o.send(ctx, p)
		return func(now time.Time) {
			if err != nil {
				o.o.Log.Debug("cannot send reports to a steward; will retry", "steward", p.to.ID, "err", err)
				o.busyUntil[p.to.ID] = now.Add(pushRetryDelay)
				return
			}
			delete(o.busyUntil, p.to.ID)
			o.checkAt = time.Time{} // There may be more for this steward.
			o.recordAnswers(ctx, p, refusals, now)
		}
	})
}

func (o *Outbox) send(ctx context.Context, p *push) ([]records.Refusal, error) {
	conn, err := o.o.Stewards.Dial(p.to.Address, p.to.ID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()
	failpoint.Hit("worker.pushing")
	refusals, err := records.Push(ctx, conn, p.offers, false)
	if err == nil {
		failpoint.Hit("worker.pushed")
	}
	return refusals, err
}

// recordAnswers applies a steward's reply to a push. The steward has accepted every report that it did not refuse.
func (o *Outbox) recordAnswers(ctx context.Context, p *push, refusals []records.Refusal, now time.Time) {
	refused := map[jobs.Digest]records.Refusal{}
	for _, refusal := range refusals {
		refused[refusal.ID] = refusal
	}
	for _, r := range p.reports {
		switch refusal, isRefused := refused[r.offer.Envelope.ID()]; {
		case !isRefused:
			r.answers[p.to.ID], r.refusals = true, 0
		case refusal.Final:
			o.o.Log.Error("steward refuses a report permanently", "steward", p.to.ID, "shard", r.shard.ID, "reason", refusal.Reason)
			r.answers[p.to.ID] = false
		default:
			o.o.Log.Info("steward refuses a report for now", "steward", p.to.ID, "shard", r.shard.ID, "reason", refusal.Reason)
			if r.refusals == 0 {
				r.refusedSince = now
			}
			r.retryAt = now.Add(backoff.Doubling{First: pushRetryDelay, Max: maxPushRetryDelay}.After(r.refusals))
			r.refusals++
			o.startRereplication(ctx, p.to, r)
		}
	}
}

// startRereplication removes the two causes of a temporary refusal: the steward lacks the manifest, or the pack lacks holders.
func (o *Outbox) startRereplication(ctx context.Context, steward peer.Member, r *report) {
	if r.rereplicating || o.stopping {
		return
	}
	r.rereplicating = true
	o.o.Loop.Go(func() loop.Event {
		receipts, err := o.rereplicate(ctx, steward, r.offer.Envelope.ID())
		return func(time.Time) {
			r.rereplicating, o.checkAt = false, time.Time{}
			if err != nil {
				o.o.Log.Info("cannot give a pack more holders yet", "shard", r.shard.ID, "err", err)
				return
			}
			r.offer.Receipts = receipts
		}
	})
}

func (o *Outbox) rereplicate(ctx context.Context, steward peer.Member, id jobs.Digest) ([]record.Envelope, error) {
	conn, err := o.o.Stewards.Dial(steward.Address, steward.ID)
	if err != nil {
		return nil, err
	}
	sending, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()
	if err := o.o.Stewards.SendManifests(sending, conn); err != nil {
		return nil, err
	}
	return o.o.Rereplicate(ctx, id)
}
