package steward

import (
	"iter"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxHeld limits the bundles, and the runs, that one agent may list as held for a shard.
const maxHeld = 4 * MaxLease

// Run is a range of consecutive bundles with one attempt number.
type Run struct {
	First   uint64
	Count   uint32
	Attempt uint32
	Units   []uint64 // only with Count 1: the units to run; empty means the whole bundle
	Trial   bool     // only in new leases: the agent names the bundle in Ask.FailedTrials instead of reporting a failure
}

// eachBundle iterates over the bundles of runs, each with its attempt number.
func eachBundle(runs []Run) iter.Seq2[uint64, uint32] {
	return func(yield func(bundle uint64, attempt uint32) bool) {
		for _, run := range runs {
			for offset := range uint64(run.Count) {
				if !yield(run.First+offset, run.Attempt) {
					return
				}
			}
		}
	}
}

// appendRun appends a run, or extends the last one if the new run continues it.
func appendRun(runs []Run, next Run) []Run {
	if len(runs) > 0 && runs[len(runs)-1].isContinuedBy(next) {
		runs[len(runs)-1].Count += next.Count
		return runs
	}
	return append(runs, next)
}

func (r Run) isContinuedBy(next Run) bool {
	wholeBundles := r.Units == nil && next.Units == nil
	return wholeBundles && r.First+uint64(r.Count) == next.First && r.Attempt == next.Attempt && r.Trial == next.Trial
}

// heldFromProto decodes the list of bundles that an agent holds, and rejects one that is too long.
func heldFromProto(list []*gridv1.Run) ([]Run, error) {
	var held []Run
	total := uint64(0)
	for _, run := range list {
		if total += max(1, uint64(run.GetCount())); total > maxHeld {
			return nil, jobs.Errorf(jobs.Invalid, "agent holds more than %d bundles of a shard", maxHeld)
		}
		held = append(held, Run{First: run.GetFirst(), Count: run.GetCount(), Attempt: run.GetAttempt()})
	}
	return held, nil
}

func runsToProto(runs []Run) []*gridv1.Run {
	var list []*gridv1.Run
	for _, run := range runs {
		list = append(list, &gridv1.Run{First: run.First, Count: run.Count, Attempt: run.Attempt, Units: run.Units, Trial: run.Trial})
	}
	return list
}
