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
	// reportTimeout ends the work for one report if it makes no progress.
	reportTimeout = 30 * time.Second
	// maxConcurrentReports bounds the reports that are handled at once.
	maxConcurrentReports = 8
	// maxReportBatch bounds RereplicateAll, and reportBatchTimeout its time without progress. The steward
	// refuses the remaining reports again at the next sync.
	maxReportBatch     = 256
	reportBatchTimeout = 2 * time.Minute
)

// Rereplicator replicates the packs of reports that a steward refused because too few of their receipts count.
type Rereplicator struct {
	replicator Replicator
	reports    Reports
	slots      chan struct{}
}

// NewRereplicator returns a Rereplicator. Its methods may be called concurrently.
func NewRereplicator(r Replicator, reports Reports) *Rereplicator {
	return &Rereplicator{replicator: r, reports: reports, slots: make(chan struct{}, maxConcurrentReports)}
}

// RereplicateAll calls Rereplicate for each report, and logs the failures.
func (rr *Rereplicator) RereplicateAll(ctx context.Context, ids []jobs.Digest) {
	ctx, cancel := blobs.WithStallTimeout(ctx, reportBatchTimeout)
	defer cancel()
	var work sync.WaitGroup
	for _, id := range ids[:min(len(ids), maxReportBatch)] {
		work.Go(func() {
			if _, err := rr.Rereplicate(ctx, id); err != nil {
				rr.replicator.Log.Info("cannot replicate a report's pack yet", "report", id, "err", err)
			}
		})
	}
	work.Wait()
}

// Rereplicate replicates a stored report's pack unless it has enough receipts, and returns all the report's receipts. It fetches the
// pack first if necessary, because the peer that offers a report need not be its author.
func (rr *Rereplicator) Rereplicate(ctx context.Context, id jobs.Digest) ([]record.Envelope, error) {
	select {
	case rr.slots <- struct{}{}:
		defer func() { <-rr.slots }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	report, holders, enough, err := rr.reports.Holders(id)
	if err != nil {
		return nil, err
	}
	if enough {
		offer, err := rr.reports.Get(id)
		return offer.Receipts, err
	}
	ctx, cancel := blobs.WithStallTimeout(ctx, reportTimeout)
	defer cancel()
	r := rr.replicator
	if err := r.fetch(ctx, blobs.Claim{Job: report.Job, Kind: blobs.Cached}, report.Pack, append(holders, report.Author)...); err != nil {
		return nil, err
	}
	receipts, placeErr := r.place(ctx, setOf(report.Job, blobs.Pack, report.Pack), r.Members())
	all, err := rr.reports.AddReceipts(id, receipts)
	return all, cmp.Or(placeErr, err)
}
