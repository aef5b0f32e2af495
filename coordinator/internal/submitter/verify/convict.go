package verify

import (
	"math"

	"idlegrid/jobs"
)

const (
	// minLosses is on how many units a PC must be outvoted.
	minLosses = 3
	// minRatio is how many times as often as the other PCs it must disagree.
	minRatio = 10
	// significance is the chance, for all PCs together, below which that difference is not put down to luck.
	significance = 1e-4
)

// outvoted counts, for each PC, the decided units on which its answer lost. With alone, runs that several PCs share do not count.
func (q *inquiry) outvoted(alone bool) map[jobs.AgentID]int {
	losses := map[jobs.AgentID]int{}
	for _, u := range q.units {
		t := q.tally(u)
		if !t.disputed() || !q.decided(u, t) {
			continue
		}
		for _, r := range t.runs {
			for _, pc := range r.PCs {
				if t.behind(r) && (!alone || r.blamesOnePC()) {
					losses[pc]++
				}
			}
		}
	}
	return losses
}

// rate is how many of some comparisons showed a difference.
type rate struct{ differ, of int }

// convict names the PCs that were outvoted on several units, and that disagree with the other PCs far more often than those do with
// each other. If the program's output is random, the other PCs disagree too. A convicted PC's runs no longer count.
func (q *inquiry) convict() {
	losses := q.outvoted(true)
	excluded := func(pc jobs.AgentID) bool { return losses[pc] >= minLosses || q.isFaulty(pc) }
	var others rate
	suspects := map[jobs.AgentID]rate{}
	for _, u := range q.units {
		t := u.tallyWithout(excluded)
		if len(t.runs) == 0 || u.included { // Units that were chosen for their differences say nothing about rates.
			continue
		}
		others.differ, others.of = others.differ+len(t.runs)-t.top, others.of+len(t.runs)-1
		for _, r := range u.runs {
			if !r.blamesOnePC() || r.Problem != "" || losses[r.PCs[0]] < minLosses {
				continue
			}
			own := suspects[r.PCs[0]]
			if own.of++; t.behind(r) {
				own.differ++
			}
			suspects[r.PCs[0]] = own
		}
	}
	for pc, own := range suspects {
		if own.differ*others.of >= minRatio*others.differ*own.of && fisher(own, others)*float64(len(q.platforms)) <= significance {
			q.faulty[pc] = Fault{PC: pc, Wrong: own.differ, Compared: own.of}
		}
	}
}

// fisher is Fisher's exact test, one-sided: the chance that a gets at least its share of all differences, if they fall at random.
func fisher(a, b rate) (p float64) {
	differ := a.differ + b.differ
	for k := a.differ; k <= min(a.of, differ); k++ {
		p += math.Exp(logChoose(a.of, k) + logChoose(b.of, differ-k) - logChoose(a.of+b.of, differ))
	}
	return p
}

func logChoose(n, k int) float64 {
	logFactorial := func(n int) float64 {
		v, _ := math.Lgamma(float64(n + 1)) // The sign is positive.
		return v
	}
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}
