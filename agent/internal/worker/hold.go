package worker

import (
	"time"

	"idlegrid/jobs/manifest"
)

// probationRuns bounds the failed runs on one agent for which a job gets small leases and prompt reports.
const probationRuns = 10 * manifest.FirstFailures

func (s *shard) isOnHold() bool { return s.control.Held || s.onHold }

// onProbation reports whether every run of the shard has failed here so far. Its units are then retried before many new ones
// start, so that a broken job soon reaches its failure limit.
func (s *shard) onProbation() bool { return s.succeeded == 0 && s.failed > 0 && s.failuresAreUrgent() }

func (s *shard) failuresAreUrgent() bool {
	return s.job.HasFailureLimit() && !s.control.IgnoreFailures && s.failed < probationRuns
}

// reportEarly reports a unit ahead of the rest of its bundle if the submitter is waiting to see it: the first result, the first
// failure, and failures that count towards the job's limit.
func (w *Worker) reportEarly(b *bundle, failed bool, now time.Time) {
	s := b.shard
	first := &s.succeeded
	if failed {
		first = &s.failed
	}
	*first++
	if *first > 1 && (!failed || !s.failuresAreUrgent()) {
		return
	}
	if len(b.ended.units) > 0 {
		w.finish(b, now)
	}
	if *first == 1 || s.onProbation() {
		w.oldest = earlier(w.oldest, now.Add(-maxFlushAfter))
	}
	if failed && s.failuresAreUrgent() {
		b.failed++
	}
}

// needsRetry reports whether so many units of a bundle failed that they should be retried before the rest of it runs.
func (b *bundle) needsRetry() bool {
	limit := b.shard.job.Manifest.MaxFailures
	return limit > 0 && int64(b.failed) >= limit || b.failed >= manifest.FirstFailures && b.shard.onProbation()
}

// releaseOnHold removes the queued units of held jobs, and of bundles that need a retry first. Running units finish; a bundle's
// lease ends when their results are stored, and the steward then sees which units are still open.
func (w *Worker) releaseOnHold(now time.Time) {
	for _, s := range w.actives() {
		for len(s.queue) > 0 && (s.isOnHold() || s.queue[0].bundle.needsRetry()) {
			b := s.queue[0].bundle
			s.queue = s.queue[1:]
			b.open--
			switch {
			case b.open > 0:
			case len(b.ended.units) > 0:
				w.finish(b, now)
			case b.parts == 0:
				w.discard(b)
			}
		}
	}
}
