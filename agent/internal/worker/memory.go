package worker

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// recentUnits is how many units decide the limit of the next one.
	recentUnits = 8
	// maxExceeded is the size of shardMemory.exceeded beyond which released bundles are forgotten.
	maxExceeded = 256
	// leastExpressMemory is the lowest limit with which an express unit starts, if a pause frees less than the job's first limit.
	leastExpressMemory = 256 * mebibyte
	mebibyte           = 1 << 20
)

var errOutgrown = errors.New("it needs more memory")

// memorySteps are the limits that a job's units can get on this agent. After the first, they are the PC's allotment and its half,
// quarter and so on, so that the units fill the allotment without a remainder.
type memorySteps struct {
	first, last uint64
	allotment   uint64
	// fairShare is the limit up to which memory leaves no slot empty.
	fairShare uint64
}

// atLeast returns the lowest step that has so many bytes, or the last one.
func (s memorySteps) atLeast(bytes uint64) uint64 {
	if bytes <= s.first {
		return s.first
	}
	step := s.allotment
	for step/2 >= bytes {
		step /= 2
	}
	return max(s.first, min(step/mebibyte*mebibyte, s.last))
}

// after returns the step for a unit that has exceeded a limit, here or on another agent.
func (s memorySteps) after(exceeded uint64) uint64 {
	if exceeded < s.first {
		return s.first
	}
	exceeded = min(exceeded, s.last)
	return s.atLeast(exceeded + exceeded/2)
}

// memorySteps returns a job's steps. A job that states its memory has only one.
func (w *Worker) memorySteps(j *job) memorySteps {
	m, capacity := j.Manifest, w.capacity()
	s := memorySteps{first: max(1, m.Memory), last: max(1, m.Memory)}
	if m.MemoryGrows() {
		// A machine without an owner offers all of its memory, but a unit with a leak must not take that.
		s.allotment = cmp.Or(capacity.Memory, w.o.Memory/4*3, m.MemoryCeiling)
		s.last = max(s.first, min(s.allotment, m.MemoryCeiling)/mebibyte*mebibyte)
		s.fairShare = s.allotment / uint64(max(1, capacity.Slots/m.UnitCores()))
	}
	return s
}

// learnedMemory is this agent's estimate of the limit that a job's units need.
type learnedMemory struct {
	recent  []unitMemory // oldest first
	adopted uint64       // the estimate of other agents, which applies while recent is empty
}

// unitMemory is the limit that one unit needed, or needs for its next run.
type unitMemory struct {
	unit, limit uint64
	succeeded   bool
}

func (l *learnedMemory) record(m unitMemory) {
	l.recent = append(slices.DeleteFunc(l.recent, func(earlier unitMemory) bool { return earlier.unit == m.unit }), m)
	l.recent = l.recent[max(0, len(l.recent)-recentUnits):]
}

// limit returns the limit for a new unit, which is the highest recent one. A single large unit among successful ones is ignored if
// its limit would leave slots empty.
func (l *learnedMemory) limit(steps memorySteps) uint64 {
	if len(l.recent) == 0 {
		return steps.atLeast(l.adopted - l.adopted/8) // The steps of other agents differ a little from ours.
	}
	var highest, second uint64
	for _, m := range l.recent {
		highest, second = max(highest, m.limit), max(second, min(highest, m.limit))
	}
	if highest > steps.fairShare && slices.ContainsFunc(l.recent, func(m unitMemory) bool { return m.succeeded && m.limit < highest }) {
		highest = second
	}
	return steps.atLeast(highest)
}

// shardMemory tracks a shard's bundles that need more than the job's other ones.
type shardMemory struct {
	// exceeded has the highest limit that each has exceeded. It outlasts the lease, because a new steward may return a bundle without
	// that advice.
	exceeded map[uint64]uint64
	// lastLeased is that limit for the large bundle that was leased last. The agent declines such bundles until one would fit.
	lastLeased uint64
	// outgrown lists the exceeded limits that the steward has not acknowledged yet.
	outgrown []*gridv1.OutgrownBundle
}

func (m *shardMemory) recordExceeded(bundle, limit uint64) {
	if m.exceeded == nil {
		m.exceeded = map[uint64]uint64{}
	}
	m.exceeded[bundle] = max(m.exceeded[bundle], limit)
}

// exceededByQueue returns the highest limit that a bundle with queued units has exceeded, or 0.
func (s *shard) exceededByQueue() (highest uint64) {
	for bundle, limit := range s.memory.exceeded {
		if limit > highest && s.leases.HasQueued(bundle) {
			highest = limit
		}
	}
	return highest
}

// memoryLimit returns the limit with which the units of a leased bundle start.
func (w *Worker) memoryLimit(s *shard, bundle uint64) uint64 {
	steps := w.memorySteps(s.job)
	return max(s.job.memory.limit(steps), steps.after(s.memory.exceeded[bundle]))
}

// memoryDemand returns the highest limit among a shard's next units, and the least that is worth trying for an express unit.
func (w *Worker) memoryDemand(s *shard) (limit, least uint64) {
	steps, exceeded := w.memorySteps(s.job), s.exceededByQueue()
	limit = max(s.job.memory.limit(steps), steps.after(exceeded))
	if s.job.Manifest.MemoryGrows() && exceeded == 0 && limit == steps.first {
		return limit, min(limit, leastExpressMemory)
	}
	return limit, limit
}

// learnMemory updates a job's estimate with a run's result. If the unit can get more memory here than it had, the result becomes
// errOutgrown, so that the unit runs again without using up a retry.
func (w *Worker) learnMemory(sl *slot, r *result) {
	s, bundle := sl.shard, r.unit.Bundle.Number
	if r.err != nil || !s.job.Manifest.MemoryGrows() {
		return
	}
	switch steps := w.memorySteps(s.job); {
	case r.Failure.Kind == jobs.FailureMemory:
		next := steps.after(sl.memory)
		s.job.memory.record(unitMemory{unit: r.unit.Number, limit: next})
		s.memory.outgrown = append(s.memory.outgrown, &gridv1.OutgrownBundle{Bundle: bundle, LimitBytes: sl.memory})
		if next > sl.memory {
			s.memory.recordExceeded(bundle, sl.memory)
			r.err = errOutgrown
		} else {
			r.Failure.Text = lastStepText(sl.memory, s.job.Manifest.MemoryCeiling)
		}
	case !r.Failure.Failed():
		peak := cmp.Or(r.Memory, sl.memory)
		s.job.memory.record(unitMemory{unit: r.unit.Number, limit: steps.atLeast(min(sl.memory, peak+peak/4)), succeeded: true})
	}
}

// lastStepText explains the failure of a unit whose limit cannot grow any more.
func lastStepText(limit, ceiling uint64) string {
	text := jobs.MemoryExceededText(limit-limit%mebibyte) + ", "
	if limit >= ceiling {
		return text + "which is this grid's maximum"
	}
	return text + "which is all that its PC offers; to wait for a larger PC, set memory: in the job file"
}

// memoryReport returns the part of an exchange that lets the steward match bundles to agents, or nil if the job's limit is fixed.
func (w *Worker) memoryReport(s *shard, requestsWork bool, now time.Time) *gridv1.AgentMemory {
	if !s.job.Manifest.MemoryGrows() {
		return nil
	}
	steps := w.memorySteps(s.job)
	report := &gridv1.AgentMemory{CapacityBytes: steps.last, Outgrown: slices.Clone(s.memory.outgrown)}
	if len(s.job.memory.recent) > 1 { // One unit may be an exception.
		report.LimitBytes = s.job.memory.limit(steps)
	}
	if exceeded := s.memory.lastLeased; requestsWork && exceeded > 0 {
		if v := w.view([]*shard{s}, now); !v.FitsSoon(&v.Shards[0], steps.after(exceeded)) {
			report.NoRoomBytes = exceeded
		}
	}
	return report
}

// applyMemoryAdvice saves newly leased units from repeating the failed runs of other agents.
func (s *shard) applyMemoryAdvice(reply *gridv1.ExchangeReply) {
	m := &s.memory
	s.job.memory.adopted = cmp.Or(reply.GetUsualMemoryBytes(), s.job.memory.adopted)
	for _, o := range reply.GetOutgrown() {
		m.recordExceeded(o.GetBundle(), o.GetLimitBytes())
	}
	if len(m.exceeded) > maxExceeded {
		maps.DeleteFunc(m.exceeded, func(bundle, _ uint64) bool { return !s.leases.Has(bundle) })
	}
	m.lastLeased = cmp.Or(s.exceededByQueue(), m.lastLeased)
}
