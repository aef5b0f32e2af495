package replica

import (
	"cmp"
	"context"
	"sync"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// mendTimeout bounds the work for one report with a small pack. A larger pack gets more time.
	mendTimeout = 30 * time.Second
	// maxConcurrentMends bounds the reports that are mended at once.
	maxConcurrentMends = 8
	// maxMendBatch and mendBatchTimeout bound MendAll. The steward refuses the remaining reports again at the next sync.
	maxMendBatch     = 256
	mendBatchTimeout = 2 * time.Minute
)

// Mender replicates the packs of reports that a steward refused because too few of their receipts count.
type Mender struct {
	replicator Replicator
	reports    Reports
	slots      chan struct{}
}

// NewMender returns a Mender. Its methods may be called concurrently.
func NewMender(r Replicator, reports Reports) *Mender {
	return &Mender{replicator: r, reports: reports, slots: make(chan struct{}, maxConcurrentMends)}
}

// MendAll calls Mend for each report, and logs the failures.
func (m *Mender) MendAll(ctx context.Context, ids []jobs.Digest) {
	ctx, cancel := context.WithTimeout(ctx, mendBatchTimeout)
	defer cancel()
	var work sync.WaitGroup
	for _, id := range ids[:min(len(ids), maxMendBatch)] {
		work.Go(func() {
			if _, err := m.Mend(ctx, id); err != nil {
				m.replicator.Log.Info("cannot replicate a report's pack yet", "report", id, "err", err)
			}
		})
	}
	work.Wait()
}

// Mend replicates a stored report's pack unless it has enough receipts, and returns all the report's receipts. It fetches the
// pack first if necessary, because the peer that offers a report need not be its author.
func (m *Mender) Mend(ctx context.Context, id jobs.Digest) ([]record.Envelope, error) {
	select {
	case m.slots <- struct{}{}:
		defer func() { <-m.slots }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	report, holders, enough, err := m.reports.Holders(id)
	if err != nil {
		return nil, err
	}
	if enough {
		offer, err := m.reports.Get(id)
		return offer.Receipts, err
	}
	ctx, cancel := context.WithTimeout(ctx, mendTimeout+blobs.Patience(min(report.Pack.Size, 2*record.MaxOutcome)))
	defer cancel()
	r := m.replicator
	if err := r.fetch(ctx, blobs.Claim{Job: report.Job, Kind: blobs.Cached}, report.Pack, append(holders, report.Author)...); err != nil {
		return nil, err
	}
	receipts, placeErr := r.place(ctx, setOf(report.Job, blobs.Pack, report.Pack), r.Members())
	all, err := m.reports.AddReceipts(id, receipts)
	return all, cmp.Or(placeErr, err)
}
