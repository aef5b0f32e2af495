package outbox

import (
	"context"
	"slices"
	"time"

	"idlegrid/jobs/record"
	"idlegrid/jobs/when"
)

const (
	// costsDelay is how long an agent holds no lease of a shard before it reports its costs alone. Until then it may get more
	// work, whose report carries them.
	costsDelay = 5 * time.Second
	// minCostsToReport is the least CPU time that is worth a report without results.
	minCostsToReport = 100 * time.Millisecond
	// maxAccountingEntries bounds the lost runs and the reports without results of one shard, because peers limit how much one
	// agent may report. Beyond it, only the total of the time that is certainly lost is reported.
	maxAccountingEntries = 512
	// maxLostRunBytes bounds the estimated size of the lost runs in one report.
	maxLostRunBytes = 1 << 18
)

// costs is unreported CPU time that produced no result, and unreported time for which the PC was kept awake.
type costs struct {
	runs     []record.LostRun // that resumed from a checkpoint or left one, so the ledger decides how much of them is lost
	lost     time.Duration
	overhead time.Duration
	awake    time.Duration // wall time
}

// worthReporting considers only CPU time, because peers refuse a report that has nothing but awake time.
func (c *costs) worthReporting() bool {
	total := c.lost + c.overhead
	for _, r := range c.runs {
		total += r.CPU
	}
	return total >= minCostsToReport
}

func (c *costs) hasLostWork() bool { return c.lost > 0 || len(c.runs) > 0 }

// take removes and returns as much as one report can carry.
func (c *costs) take() (taken costs) {
	taken.lost = min(c.lost, record.MaxSpend).Truncate(time.Microsecond)
	taken.overhead = min(c.overhead, record.MaxSpend).Truncate(time.Microsecond)
	taken.awake = min(c.awake, record.MaxSpend).Truncate(time.Microsecond)
	c.awake -= taken.awake
	c.lost -= taken.lost
	c.overhead -= taken.overhead
	bytes := 0
	c.runs = slices.DeleteFunc(c.runs, func(r record.LostRun) bool {
		size := unitBytes + len(r.Lineage)*originBytes
		sameAttempt := func(other record.LostRun) bool { return other.Unit == r.Unit && other.Attempt == r.Attempt }
		if len(taken.runs) == record.MaxLostRuns || bytes+size > maxLostRunBytes || slices.ContainsFunc(taken.runs, sameAttempt) {
			return false
		}
		taken.runs = append(taken.runs, r)
		bytes += size
		return true
	})
	return taken
}

func (o *Outbox) addCosts(s *Shard, more costs, now time.Time) {
	s.costs.runs = append(s.costs.runs, more.runs...)
	s.costs.lost += more.lost
	s.costs.overhead += more.overhead
	s.costs.awake += more.awake
	if _, known := o.withCosts[s]; !known && s.costs.worthReporting() {
		o.withCosts[s], s.lastHeld = struct{}{}, now
	}
}

// AddOverhead accounts for CPU time that the agent itself used for a shard.
func (o *Outbox) AddOverhead(s *Shard, cpu time.Duration, now time.Time) {
	o.addCosts(s, costs{overhead: cpu}, now)
}

// AddAwake accounts for wall time for which the PC was kept awake for a shard. The shard's next report carries it.
func (s *Shard) AddAwake(d time.Duration) { s.costs.awake += d }

// TakeUnreportableAwake removes and returns the shard's awake time if no further report is expected to carry it.
func (s *Shard) TakeUnreportableAwake() (d time.Duration) {
	if s.Leases.Empty() && !s.costs.worthReporting() {
		d, s.costs.awake = s.costs.awake, 0
	}
	return d
}

// AddLostRun accounts for a run that ended without a result. It is reported individually only if checkpoints connect it to
// other runs.
func (o *Outbox) AddLostRun(s *Shard, r record.LostRun, now time.Time) {
	r.CPU, r.Kept = r.CPU.Truncate(time.Microsecond), r.Kept.Truncate(time.Millisecond)
	checkpointed := max(0, r.Kept-r.Lineage.Before())
	if checkpointed == 0 && len(r.Lineage) == 0 || s.accountingEntries >= maxAccountingEntries {
		o.addCosts(s, costs{lost: max(0, r.CPU-checkpointed)}, now)
		return
	}
	s.accountingEntries++
	o.addCosts(s, costs{runs: []record.LostRun{r}}, now)
}

// WithholdCosts delays the report of a shard's costs until the agent has leases of it again, the daily report is due, or the job
// or the agent ends. Otherwise the report would show the moment at which the owner ended a kept unit.
func (s *Shard) WithholdCosts() { s.costsWithheld = true }

// reportCosts reports the costs of shards that have no results to carry them. It returns when the next such report is due.
func (o *Outbox) reportCosts(ctx context.Context, leaving bool, now time.Time) time.Time {
	o.markDailyCosts(now)
	next := when.Never()
	for s := range o.withCosts {
		if !s.costs.worthReporting() || s.gone(now) {
			delete(o.withCosts, s)
			continue
		}
		if s.Leases.Held() > 0 {
			s.lastHeld, s.costsWithheld = now, false
		}
		if due := o.costsDueAt(s, leaving); now.Before(due) {
			next = when.Earlier(next, when.Earlier(due, o.dailyReportAt))
			continue
		}
		s.accountingEntries++
		o.flush(ctx, o.newBatch(s))
	}
	return next
}

func (o *Outbox) costsDueAt(s *Shard, leaving bool) time.Time {
	switch {
	case o.flushes >= maxFlushes:
		return when.Never()
	case s.closed && s.Leases.Running() == 0: // The time of its last run is known.
		return o.retryAt
	case s.costsDue && o.mayReportCosts(s):
		return o.retryAt
	case s.Leases.Held() > 0 || s.costsWithheld || !o.mayReportCosts(s):
		return when.Never()
	case leaving:
		return o.retryAt
	}
	return when.Later(s.lastHeld.Add(costsDelay), o.retryAt)
}

func (o *Outbox) mayReportCosts(s *Shard) bool {
	return !s.closed && s.accountingEntries < maxAccountingEntries && o.o.Store.IsRunnable(s.ID.Job)
}
