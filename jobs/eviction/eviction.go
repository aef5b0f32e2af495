// Package eviction chooses the processes to end when they exceed a memory limit. The agent and its simulation share this rule.
package eviction

import (
	"cmp"
	"slices"
	"time"
)

// Candidate is a process that may be ended.
type Candidate[P any] struct {
	Process P
	Memory  uint64
	Unsaved time.Duration // the work that would be lost with it
	Idle    bool          // it has no unit
}

// Choose returns the processes to end so that the others use at most limit bytes. Idle processes go first, and then those that lose
// the least work for each byte that has to be freed. Ties go to the largest, and then to the first. No process is chosen if the
// other chosen ones free enough.
func Choose[P any](candidates []Candidate[P], limit uint64) (evicted []P) {
	var used uint64
	var kept, chosen []*Candidate[P]
	for _, c := range candidates {
		if c.Memory > 0 {
			kept, used = append(kept, &c), used+c.Memory
		}
	}
	for used > limit {
		cheapest := slices.MinFunc(kept, func(a, b *Candidate[P]) int {
			return cmp.Or(cmp.Compare(a.lossPerByte(used-limit), b.lossPerByte(used-limit)), cmp.Compare(b.Memory, a.Memory))
		})
		kept = slices.DeleteFunc(kept, func(c *Candidate[P]) bool { return c == cheapest })
		chosen, used = append(chosen, cheapest), used-cheapest.Memory
	}
	// The last choice may have freed enough to spare earlier ones.
	slices.SortStableFunc(chosen, func(a, b *Candidate[P]) int { return cmp.Compare(b.loss(), a.loss()) })
	for _, c := range chosen {
		if used+c.Memory <= limit {
			used += c.Memory
		} else {
			evicted = append(evicted, c.Process)
		}
	}
	return evicted
}

// loss is negative for an idle process, which is cheaper to end than even a fully saved unit.
func (c *Candidate[P]) loss() float64 {
	if c.Idle {
		return -1
	}
	return c.Unsaved.Seconds()
}

// lossPerByte gives no credit for freeing more than the excess.
func (c *Candidate[P]) lossPerByte(excess uint64) float64 {
	return c.loss() / float64(min(c.Memory, excess))
}
