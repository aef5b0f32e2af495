package worker

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// successesToShrink is how many units in a row must fit into a lower limit before it applies again. Without that, one large
	// unit would leave slots empty for the rest of its job.
	successesToShrink = 4
	// javaErrorWindow is how much of the end of standard error is searched for Java's message, which precedes a stack trace.
	javaErrorWindow = 64 << 10
	mebibyte        = 1 << 20
)

var errOutgrown = errors.New("it needs more memory")

// memorySteps are the limits that a job's units can get on this agent. After the first, they are the PC's offer and its half,
// quarter and so on, so that the units fill the offer without a remainder.
type memorySteps struct {
	first, last uint64
	offer       uint64
	// fairShare is the limit up to which memory leaves no slot empty.
	fairShare uint64
}

// atLeast returns the lowest step that has so many bytes, or the last one.
func (s memorySteps) atLeast(bytes uint64) uint64 {
	if bytes <= s.first {
		return s.first
	}
	step := s.offer
	for step/2 >= bytes {
		step /= 2
	}
	return max(s.first, min(step/mebibyte*mebibyte, s.last))
}

// memorySteps returns a job's steps. A job that states its memory has only one.
func (w *Worker) memorySteps(j *job) memorySteps {
	m, capacity := j.Manifest, w.capacity()
	s := memorySteps{first: max(1, m.Memory), last: max(1, m.Memory)}
	if m.MemoryGrows() {
		// A machine without an owner offers all of its memory, but a unit with a leak must not take that.
		s.offer = cmp.Or(capacity.Memory, w.o.Memory/4*3, m.MemoryCeiling)
		s.last = max(s.first, min(s.offer, m.MemoryCeiling)/mebibyte*mebibyte)
		s.fairShare = s.offer / uint64(max(1, capacity.Slots/m.UnitCores()))
	}
	return s
}

// learnedMemory is this agent's estimate of the limit that a job's units need.
type learnedMemory struct {
	bytes uint64 // 0: nothing is known yet

	// The latest successes in a row that would have fitted into a lower limit, and the highest limit that one of them needed.
	smallerUnits int
	smallerLimit uint64
}

// limit returns the limit of the next unit.
func (l *learnedMemory) limit(steps memorySteps) uint64 {
	return max(steps.first, min(l.bytes, steps.last))
}

// outgrew raises the estimate after a unit has exceeded a limit, here or on another agent.
func (l *learnedMemory) outgrew(limit uint64, steps memorySteps) {
	limit = min(limit, steps.last)
	*l = learnedMemory{bytes: max(l.bytes, steps.atLeast(limit+limit/2))}
}

// adopt takes the estimate of other agents, unless this one has its own. Their steps differ a little from ours.
func (l *learnedMemory) adopt(usual uint64, steps memorySteps) {
	if l.bytes == 0 && usual > steps.first {
		l.bytes = steps.atLeast(usual - usual/8)
	}
}

// succeeded records a unit's success under a limit, and lowers the estimate if it was too high for several units in a row.
func (l *learnedMemory) succeeded(limit, peak uint64, steps memorySteps) {
	if limit != l.limit(steps) {
		return // The unit started before the last change.
	}
	needed := steps.atLeast(peak + peak/4)
	if peak == 0 || needed >= limit || limit <= steps.fairShare {
		*l = learnedMemory{bytes: limit}
		return
	}
	l.smallerUnits, l.smallerLimit = l.smallerUnits+1, max(l.smallerLimit, needed)
	if l.smallerUnits == successesToShrink {
		*l = learnedMemory{bytes: l.smallerLimit}
	}
}

func (w *Worker) memoryLimit(j *job) uint64 { return j.memory.limit(w.memorySteps(j)) }

// ranOutOfMemory reports whether a run failed because of its memory limit. Java's heap follows that limit, so Java fails by itself
// before it is killed. The worker's goroutine must not call this, because it may read a file.
func ranOutOfMemory(r *executor.Result) (bool, error) {
	if r.Failure.Kind != jobs.FailureExit {
		return r.Failure.Kind == jobs.FailureMemory, nil
	}
	tail, err := readTail(r.Data().Stderr, javaErrorWindow)
	return bytes.Contains(tail, []byte("java.lang.OutOfMemoryError")), err
}

// learnMemory updates a job's estimate with a run's result. If the unit can get more memory here than it had, the result becomes
// errOutgrown, so that the unit runs again without using up a retry.
func (w *Worker) learnMemory(sl *slot, r *result) {
	s := sl.shard
	if r.err != nil || !s.job.Manifest.MemoryGrows() {
		return
	}
	switch steps := w.memorySteps(s.job); {
	case r.outOfMemory:
		s.job.memory.outgrew(sl.memory, steps)
		s.outgrown = append(s.outgrown, &gridv1.OutgrownBundle{Bundle: r.unit.Bundle.Number, LimitBytes: sl.memory})
		if s.job.memory.limit(steps) > sl.memory {
			r.err = errOutgrown
		} else if r.Failure.Kind == jobs.FailureMemory {
			r.Failure.Text = lastStepText(sl.memory, s.job.Manifest.MemoryCeiling)
		}
	case !r.Failure.Failed():
		s.job.memory.succeeded(sl.memory, r.Memory, steps)
	}
}

// lastStepText explains the failure of a unit whose limit cannot grow any more. gridctl reads the limit from it.
func lastStepText(limit, ceiling uint64) string {
	text := fmt.Sprintf("used more than its %d MiB of memory, ", limit/mebibyte)
	if limit >= ceiling {
		return text + "which is this grid's maximum"
	}
	return text + "which is all that its PC offers; to wait for a larger PC, set memory: in the job file"
}

// memoryReport returns the part of an exchange that lets the steward match bundles to agents, or nil if the job's limit is fixed.
func (w *Worker) memoryReport(s *shard) *gridv1.AgentMemory {
	if !s.job.Manifest.MemoryGrows() {
		return nil
	}
	steps := w.memorySteps(s.job)
	return &gridv1.AgentMemory{
		LimitBytes: min(s.job.memory.bytes, steps.last), CapacityBytes: steps.last, Outgrown: slices.Clone(s.outgrown),
	}
}

// applyMemoryAdvice saves newly leased units from repeating the failed runs of other agents.
func (w *Worker) applyMemoryAdvice(j *job, reply *gridv1.ExchangeReply) {
	steps := w.memorySteps(j)
	j.memory.adopt(reply.GetUsualMemoryBytes(), steps)
	if limit := reply.GetOutgrownMemoryBytes(); limit > 0 {
		j.memory.outgrew(limit, steps)
	}
}
