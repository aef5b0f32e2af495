// Package eviction chooses the processes to end when they exceed a memory limit. The agent and its simulation share this rule.
package eviction

import (
	"cmp"
	"slices"
)

// Candidate is a process that may be ended.
type Candidate[P any] struct {
	Process P
	Memory  uint64
	Idle    bool // it has no unit
}

// Choose returns the processes to end so that the others use at most limit bytes: first the idle ones, then the largest.
func Choose[P any](candidates []Candidate[P], limit uint64) (evicted []P) {
	var total uint64
	for _, c := range candidates {
		total += c.Memory
	}
	for _, c := range slices.SortedStableFunc(slices.Values(candidates), compare) {
		if total <= limit {
			break
		}
		evicted, total = append(evicted, c.Process), total-c.Memory
	}
	return evicted
}

func compare[P any](a, b Candidate[P]) int {
	switch {
	case a.Idle == b.Idle:
		return cmp.Compare(b.Memory, a.Memory)
	case a.Idle:
		return -1
	}
	return 1
}
