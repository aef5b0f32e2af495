package worker

import (
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const (
	// Results wait between minReportDelay and maxReportDelay to share a report. Each report is signed, synced and replicated,
	// which is most of an agent's overhead.
	minReportDelay = time.Second
	maxReportDelay = 5 * time.Second
	// urgentFailures bounds the failed runs on one agent for which a job gets small leases and prompt reports.
	urgentFailures = 10 * manifest.FirstFailures
)

// failuresAreUrgent reports whether the shard's failures could put the job on hold, and so should be reported soon.
func (s *shard) failuresAreUrgent() bool { return s.job.HasFailureLimit() && s.failed < urgentFailures }

// seemsBroken reports whether every run of the shard has failed here so far, and none with a quiet exit.
func (s *shard) seemsBroken() bool { return s.succeeded == 0 && s.failed > 0 && !s.exitedQuietly }

// onProbation reports whether the shard's units are retried before many new ones start, so that a broken job soon reaches its
// failure limit.
func (s *shard) onProbation() bool { return s.seemsBroken() && s.failuresAreUrgent() }

// reportEarlyIfAwaited counts a finished unit, and reports it ahead of its bundle if the submitter is waiting to see it: the
// first success, the first failure, and failures that count towards the job's limit.
func (w *Worker) reportEarlyIfAwaited(s *shard, b *lease.Bundle, failed bool, now time.Time) {
	count := &s.succeeded
	if failed {
		count = &s.failed
	}
	*count++
	isFirst, isUrgent := *count == 1, failed && s.failuresAreUrgent()
	if isFirst || isUrgent {
		w.outbox.Expedite(b, now)
	}
	if isFirst || s.onProbation() {
		w.outbox.FlushNow()
	}
	if isUrgent && !b.Ended() && s.shouldRetryFirst(b) {
		w.release(s, lease.Bundles(b.Number), lease.RetryFirst, now)
	}
}

// shouldRetryFirst reports whether so many units of a bundle have failed that their retries could put the job on hold.
func (s *shard) shouldRetryFirst(b *lease.Bundle) bool {
	limit := s.job.Manifest.MaxFailures
	return limit > 0 && int64(b.Failures()) >= limit || s.onProbation() && b.Failures() >= manifest.FirstFailures
}

// reportDelay returns how long a shard's results wait to share a report. The delay is short while the job is new or has no
// units queued here, because its submitter may be waiting. There is none if no further result is on its way.
func (w *Worker) reportDelay(id jobs.ShardID, readySince time.Time) time.Duration {
	s := w.jobs.shard(id)
	isRunning := func(sl *slot) bool { return sl.shard == s && !sl.parked() }
	switch {
	case s.leases.Queued() == 0 && !s.link.Requesting() && !slices.ContainsFunc(w.slots, isRunning):
		return 0
	case s.leases.Queued() == 0 || s.failed > 0 && s.failuresAreUrgent():
		return minReportDelay
	}
	return max(minReportDelay, min(maxReportDelay, readySince.Sub(s.job.program.loadStarted)/2))
}
