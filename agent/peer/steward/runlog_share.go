package steward

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// sharePeriod is how often a changed run log is copied to the other stewards.
	sharePeriod = time.Minute
	// maxSharedUnits limits a copy to the longest units. One takes about 60 bytes.
	maxSharedUnits = 1024
	// maxSharedAgents limits a copy to the agents with the most memory.
	maxSharedAgents = 16
)

// runLog returns a shard's run log, and creates it if needed. The caller holds the lock.
func (s *Steward) runLog(shard jobs.ShardID) *runLog {
	if s.runLogs[shard] == nil {
		s.runLogs[shard] = newRunLog()
	}
	return s.runLogs[shard]
}

// shareRunLog copies a run log to the other stewards if that is due. The caller holds the lock.
func (s *Steward) shareRunLog(at place, log *runLog, now time.Time) {
	if !log.changed || now.Sub(log.sharedAt) < sharePeriod {
		return
	}
	log.sequence, log.sharedAt, log.changed = log.sequence+1, now, false
	req := &gridv1.ExchangeRequest{Shard: records.ShardToProto(at.shard), Aside: true, RunLog: log.toProto()}
	for _, m := range at.stewards {
		if m.ID == s.o.Self {
			continue
		}
		s.spawn(func() {
			ctx, cancel := context.WithTimeout(s.life, s.o.Lease.Period)
			defer cancel()
			if _, err := s.o.Tell(ctx, m, req); err != nil {
				s.log.Debug("cannot copy run times to another steward", "shard", at.shard, "steward", m.ID, "err", err)
			}
		})
	}
}

// adoptRunLog replaces a shard's run log with another steward's, if that is newer. shared may be nil.
func (s *Steward) adoptRunLog(shard jobs.ShardID, shared *gridv1.RunLog) {
	job, err := s.o.Store.Job(shard.Job)
	if err != nil || shared == nil {
		return // An error means that the job is not runnable.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if log := s.runLog(shard); shared.GetSequence() > log.sequence {
		*log = *runLogFromProto(shared, job.Manifest)
	}
}

// toProto returns nil for a log that is nil or has never had a unit.
func (log *runLog) toProto() *gridv1.RunLog {
	if log == nil || log.sequence == 0 {
		return nil
	}
	shared := &gridv1.RunLog{Sequence: log.sequence, Restarts: log.restarts, LostMs: toMillis(log.lost), Checkpointed: log.checkpointed}
	units := slices.SortedFunc(maps.Values(log.units), func(a, b *timedUnit) int { return cmp.Compare(b.longest, a.longest) })
	for _, u := range units[:min(len(units), maxSharedUnits)] {
		unit := &gridv1.TimedUnit{
			Unit: u.unit, Failures: u.failures, Restarts: u.restarts,
			LongestMs: toMillis(u.longest), SavedMs: toMillis(u.saved), SavedCpuMs: toMillis(u.savedCPU),
		}
		for _, run := range u.runs {
			unit.Runs = append(unit.Runs, &gridv1.TimedRun{
				Agent: run.agent[:], ElapsedMs: toMillis(run.elapsed), Replaced: run.replaced, LostMs: toMillis(run.lost),
			})
		}
		shared.Units = append(shared.Units, unit)
	}
	log.memory.addTo(shared)
	return shared
}

// runLogFromProto reads another steward's log, without the entries that are malformed or exceed the limits.
func runLogFromProto(shared *gridv1.RunLog, job *manifest.Manifest) *runLog {
	log := newRunLog()
	log.sequence, log.checkpointed = shared.GetSequence(), shared.GetCheckpointed()
	log.restarts, log.lost = shared.GetRestarts(), fromMillis(shared.GetLostMs())
	for _, unit := range shared.GetUnits()[:min(len(shared.GetUnits()), maxSharedUnits)] {
		u := &timedUnit{
			unit: unit.GetUnit(), failures: unit.GetFailures(), restarts: unit.GetRestarts(),
			longest: fromMillis(unit.GetLongestMs()), saved: fromMillis(unit.GetSavedMs()), savedCPU: fromMillis(unit.GetSavedCpuMs()),
		}
		for _, run := range unit.GetRuns()[:min(len(unit.GetRuns()), maxTimedRuns)] {
			if agent, err := jobs.KeyIDFromBytes(run.GetAgent()); err == nil {
				u.runs = append(u.runs, &timedRun{
					agent: agent, elapsed: fromMillis(run.GetElapsedMs()), replaced: run.GetReplaced(), lost: fromMillis(run.GetLostMs()),
				})
			}
		}
		log.units[job.BundleOf(u.unit)] = u
	}
	log.memory.readFrom(shared, job.MemoryCeiling)
	return log
}

// addTo adds the facts without which the next steward would fail the units that wait for a larger agent.
func (n *memoryNeeds) addTo(shared *gridv1.RunLog) {
	bundles := slices.SortedFunc(maps.Keys(n.outgrown), func(a, b uint64) int { return cmp.Or(cmp.Compare(n.outgrown[b], n.outgrown[a]), cmp.Compare(a, b)) })
	for _, bundle := range bundles[:min(len(bundles), maxSharedUnits)] {
		shared.Outgrown = append(shared.Outgrown, &gridv1.OutgrownBundle{Bundle: bundle, LimitBytes: n.outgrown[bundle]})
	}
	agents := slices.SortedFunc(maps.Keys(n.agents), func(a, b jobs.AgentID) int {
		return cmp.Or(cmp.Compare(n.agents[b].capacity, n.agents[a].capacity), a.Compare(b))
	})
	for _, agent := range agents[:min(len(agents), maxSharedAgents)] {
		m := n.agents[agent]
		shared.LargestAgents = append(shared.LargestAgents, &gridv1.AgentCapacity{Agent: agent[:], CapacityBytes: m.capacity, Hour: record.HourOf(m.reportedAt)})
	}
}

func (n *memoryNeeds) readFrom(shared *gridv1.RunLog, ceiling uint64) {
	for _, o := range shared.GetOutgrown()[:min(len(shared.GetOutgrown()), maxSharedUnits)] {
		n.outgrown[o.GetBundle()] = min(o.GetLimitBytes(), ceiling)
	}
	for _, a := range shared.GetLargestAgents()[:min(len(shared.GetLargestAgents()), maxSharedAgents)] {
		if agent, err := jobs.KeyIDFromBytes(a.GetAgent()); err == nil {
			n.agents[agent] = agentMemory{capacity: min(a.GetCapacityBytes(), ceiling), reportedAt: time.Unix(int64(a.GetHour())*3600, 0)}
		}
	}
}

func toMillis(d time.Duration) uint64 { return uint64(d.Milliseconds()) }

// fromMillis caps a time, so that adding to it cannot overflow.
func fromMillis(ms uint64) time.Duration {
	return time.Duration(min(ms, toMillis(math.MaxInt64/2))) * time.Millisecond
}
