package steward

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// maxUnhealthy limits the agents that a summary lists.
	maxUnhealthy = 1000
	// maxExample limits the length of an example failure, in bytes.
	maxExample = 200
	// maxCachedExamples limits the example failures in memory.
	maxCachedExamples = 4 * maxUnhealthy
)

// exampleCache maps the ID of a report to the example failure from it.
type exampleCache map[jobs.Digest]exampleFailure

type exampleFailure struct {
	kind jobs.FailureKind
	line string // the first one, including the kind
}

// addBlame adds to a summary the agents from which a shard's units are withheld, and whether it waits for absent agents. Faulty
// agents follow from the ledger, so every steward of the shard can name them until the job expires. The caller holds the lock.
func (s *Steward) addBlame(reply *gridv1.SummaryReply, shard jobs.ShardID, members []peer.Member, now time.Time) error {
	l, trials, ask := s.shards[shard], s.pastTrials[shard], Ask{Others: othersIn(members, jobs.AgentID{}), mayReturn: s.mayReturn(members, now)}
	if l != nil {
		trials, ask.Absent = l.trials, s.absentFor(l, ask.Agent, now)
		ask.Others = s.withSleepers(ask.Others, shard.Job, l, now)
	}
	var b *blame
	err := s.withLedger(shard, func(led *ledger.Ledger) {
		trials.resolve(led, now)
		if l != nil && led.Counts(now).Open > 0 {
			b = l.assessBlame(led, ask, now)
			if l.waitsForAbsentAgents(b) {
				reply.AwaitsOtherAgents, reply.FailureSample = true, l.failureSample
			}
		} else {
			b = &blame{standings: rateAgents(led, trials)}
		}
	})
	if err != nil {
		return err
	}
	job, err := s.o.Store.Job(shard.Job)
	if err != nil {
		return err
	}
	agents := b.withheldAgents()
	slices.SortFunc(agents, jobs.AgentID.Compare)
	for _, agent := range agents[:min(len(agents), maxUnhealthy)] {
		history := b.standings[agent].History
		health, example := b.health(agent), s.example(history.Example)
		if job.Manifest.MemoryGrows() && example.kind == jobs.FailureMemory {
			health = gridv1.AgentHealth_AGENT_HEALTH_SUSPECT // The PC is only smaller than the others, and needs no repair.
		}
		reply.Unhealthy = append(reply.Unhealthy, &gridv1.UnhealthyAgent{
			Agent: agent[:], Health: health, Failures: uint32(min(history.Refuted, math.MaxUint32)), Example: example.line,
		})
	}
	return nil
}

// example returns a report's last failure. Summaries are polled, so the result is cached. The caller holds the lock.
func (s *Steward) example(report jobs.Digest) exampleFailure {
	if example, cached := s.examples[report]; cached || report.IsZero() {
		return example
	}
	failure, err := s.lastFailureIn(report)
	if err != nil {
		s.log.Info("cannot read an example of an agent's failures", "report", report, "err", err)
	}
	if errors.Is(err, records.ErrRead) {
		return exampleFailure{} // The next summary tries again.
	}
	example := exampleFailure{kind: failure.Kind}
	if failure.Failed() {
		line, _, _ := strings.Cut(failure.String(), "\n")
		example.line = strings.Clone(strings.ToValidUTF8(line[:min(len(line), maxExample)], ""))
	}
	if len(s.examples) >= maxCachedExamples {
		clear(s.examples)
	}
	s.examples[report] = example
	return example
}

func (s *Steward) lastFailureIn(id jobs.Digest) (jobs.Failure, error) {
	stored, err := s.o.Store.Get(id)
	if err != nil {
		return jobs.Failure{}, err
	}
	report, err := record.DecodeReport(stored.Envelope.Payload)
	if err != nil {
		return jobs.Failure{}, fmt.Errorf("decode report: %w", err)
	}
	for _, bundle := range slices.Backward(report.Bundles) {
		for _, unit := range slices.Backward(bundle.Units) {
			if unit.Failure.Failed() && !ledger.IsStopped(unit.Failure) {
				unit.Failure.Text = confidential.Hide(unit.Failure.Text)
				return unit.Failure, nil
			}
		}
	}
	return jobs.Failure{}, nil
}

// retireTrials keeps the failed trials of a job that is over, and forgets those of archived and expired jobs. The caller holds
// the lock.
func (s *Steward) retireTrials() {
	for shard, l := range s.shards {
		if len(l.trials.streaks) > 0 && !s.o.Store.IsRunnable(shard.Job) {
			s.pastTrials[shard] = l.trials
		}
	}
	if len(s.pastTrials) == 0 {
		return
	}
	unarchived := map[jobs.JobID]bool{}
	for _, job := range s.o.Store.UnarchivedJobs() {
		unarchived[job.ID] = true
	}
	maps.DeleteFunc(s.pastTrials, func(shard jobs.ShardID, _ *trialLog) bool { return !unarchived[shard.Job] })
}
