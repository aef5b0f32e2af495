package outbox

import (
	"strings"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
)

const (
	// Peers limit how much one agent may report for a shard, and results must always fit. So after fullFailureBytes of
	// failure messages, each further message is cut to shortFailureBytes.
	fullFailureBytes  = 128 << 10
	shortFailureBytes = 128
	// lingerPeriod is how long reports are still sent to stewards after they are durable, or after their job has ended.
	lingerPeriod = time.Minute
)

// Shard is the outbox's state for one shard. Set the exported fields, and pass it to OpenShard.
type Shard struct {
	ID      jobs.ShardID
	Job     records.Job
	Runtime string // named in reports
	Leases  *lease.Table
	Link    *link.Link
	// Key encrypts the results of a confidential job. Until it is set, none of its units can run, and all outcomes are empty.
	Key *confidential.Key

	costs             costs
	accountingEntries int       // lost runs and reports without results; see maxAccountingEntries
	failureBytes      int       // of failure messages
	lastHeld          time.Time // when a lease was last seen, while there were costs to report

	costsWithheld bool // see WithholdCosts
	costsDue      bool // see markDailyCosts

	closed      bool
	lingerUntil time.Time // until when a closed shard's costs are reported
}

// OpenShard reads from the ledger how much this agent has already reported for a shard, so that limits survive a restart.
func (o *Outbox) OpenShard(s *Shard) {
	err := o.o.Store.WithUnarchivedLedger(s.ID, func(l *ledger.Ledger) {
		reported := l.Said(o.o.Author.ID)
		s.accountingEntries, s.failureBytes = reported.Asides, reported.Failures*jobs.MaxFailureText
	})
	if err != nil && jobs.KindOf(err) != jobs.NotFound {
		o.o.Log.Warn("cannot look up earlier reports of a shard", "shard", s.ID, "err", err)
	}
}

// gone reports whether nothing more should be reported for the shard.
func (s *Shard) gone(now time.Time) bool { return s.closed && now.After(s.lingerUntil) }

func (s *Shard) limitFailureText(text string) string {
	if s.failureBytes += len(text); s.failureBytes <= fullFailureBytes || len(text) <= shortFailureBytes {
		return text
	}
	return strings.ToValidUTF8(text[:shortFailureBytes], "") + "…"
}
