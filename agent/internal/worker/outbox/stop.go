package outbox

import (
	"context"
	"sync"
	"time"
)

const (
	// During a shutdown, holders have finalPlaceTimeout to answer, and no pack is begun after finalPackTimeout.
	finalPlaceTimeout = 900 * time.Millisecond
	finalPackTimeout  = 1200 * time.Millisecond
	// suspendThreshold is longer than any system lets a shutdown take. A longer delay means that the machine was suspended:
	// Windows does not wait before it suspends, and its clock keeps running.
	suspendThreshold = 10 * time.Second
)

// BeginStop prepares for a shutdown. From now on no result is discarded, because FlushFinal makes one more attempt.
func (o *Outbox) BeginStop() { o.stopping = true }

// FlushEarly starts to store all results in the background, while the shutdown waits for something else.
func (o *Outbox) FlushEarly(ctx context.Context) {
	o.expediteAll(time.Now())
	for len(o.ready) > 0 && o.flushes < maxFlushes {
		o.flush(ctx, o.takeBatch(time.Now()))
	}
}

// FlushFinal journals all results and costs, and blocks meanwhile. No background task may be running. Reports do without the
// receipts of holders that do not answer: their packs are replicated after the next start. extra extends both timeouts.
func (o *Outbox) FlushFinal(ctx context.Context, extra time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, finalPlaceTimeout+extra)
	defer cancel()
	o.expediteAll(time.Now())
	deadline, extended := time.Now().Add(finalPackTimeout+extra), false
	for len(o.ready) > 0 {
		if late := time.Since(deadline); late >= suspendThreshold && !extended { // If it happens twice, the disk is slow.
			deadline, extended = time.Now().Add(finalPackTimeout), true
		} else if late >= 0 {
			o.o.Log.Warn("finished units are lost with this stop: the disk is too slow", "parts", len(o.ready))
			return
		}
		o.journalFinal(ctx, o.takeBatch(time.Now()))
	}
	for s := range o.withCosts {
		if s.costs.worthReporting() && o.mayReportCosts(s) && time.Now().Before(deadline) {
			o.journalFinal(ctx, o.newBatch(s))
		}
	}
}

func (o *Outbox) journalFinal(ctx context.Context, b batch) {
	b.lastAttempt = true
	offer, err := o.journal(ctx, b)
	if err != nil {
		o.o.Log.Warn("a last report is lost with this stop, and the finished units in it", "shard", b.shard.ID, "parts", len(b.parts), "err", err)
		return
	}
	o.journalled(b, offer)
}

// PushFinal sends the journalled reports to their stewards once, and blocks meanwhile.
func (o *Outbox) PushFinal(ctx context.Context) {
	var calls sync.WaitGroup
	for _, p := range o.planPushes(time.Now()) {
		calls.Go(func() {
			if _, err := o.send(ctx, p); err != nil {
				o.o.Log.Info("a steward gets the last reports later", "steward", p.to.ID, "err", err)
			}
		})
	}
	calls.Wait()
}
