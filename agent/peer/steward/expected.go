package steward

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/jobs"
)

const (
	// maxSpread limits the longest success that counts, as a multiple of the usual time. One outlier or false report would
	// otherwise turn off copies for the rest of the job.
	maxSpread = 10
	// maxExtension limits allowedTime, as a multiple of observedTime, because PCs that hang extend each other's time.
	maxExtension = 3
)

// expectation estimates how long a bundle may take on a healthy PC. Its times are in seconds at the typical speed.
type expectation struct {
	usual, longest float64 // of a unit; 0 if not known yet
	finished       int     // bundles, but at least 1

	longerOn map[jobs.AgentID]int // by lessee: the bundles whose first lease has outlasted the finished ones
	longer   int                  // their sum
	copies   int                  // the running copies, except those so old that they may be hanging too
}

func (r *round) newExpectation() expectation {
	usual := r.pace.usualTime(r.leases.sessions).Seconds()
	e := expectation{
		usual: usual, longest: r.longestHealthySuccess(usual), longerOn: map[jobs.AgentID]int{},
		finished: max(1, int((r.ledger.Counts(r.now).Accepted+r.offline.Units)/uint64(r.job.Bundle))),
	}
	runawayAfter := RunawayAfter(time.Duration(e.longest * float64(time.Second)))
	for bundle, grants := range r.leases.grants {
		_, units := r.job.BundleUnits(bundle)
		if g := grants[0]; g.heldFor(r.now).Seconds()*r.leases.sessions[g.agent].capability.speed() > e.observedTime(units) {
			e.longerOn[g.agent]++
			e.longer++
		}
		for _, g := range grants[1:] {
			if g.reported.copy && (usual == 0 || g.heldFor(r.now) <= runawayAfter) {
				e.copies++
			}
		}
	}
	return e
}

// observedTime returns how long a bundle may take according to the finished units, or 0 if there are none.
func (e expectation) observedTime(units uint64) float64 {
	return max(e.usual*float64(units), e.longest)
}

// allowedTime extends observedTime, because the first units to finish are the shortest: if only half have finished within some
// time, the others get twice as long. The lessee's own units are left out, because they show nothing if it hangs.
func (e expectation) allowedTime(units uint64, lessee jobs.AgentID) float64 {
	return e.observedTime(units) * min(maxExtension, 1+float64(e.longer-e.longerOn[lessee])/float64(e.finished))
}

// allowedCopies returns how many more copies an agent may start. If the longer runs outnumber the finished ones, even without those of the
// worst PC, a few units have probably exited early. Each success then allows one copy, so that the job still ends if the PCs do hang.
// A PC with such a run may be hanging, so it gets none of these copies. Before the first success, a shard gets one copy.
func (e expectation) allowedCopies(agent jobs.AgentID) int {
	if e.usual == 0 {
		return max(0, 1-e.copies)
	}
	onWorstPC := 0
	for _, bundles := range e.longerOn {
		onWorstPC = max(onWorstPC, bundles)
	}
	if e.longer-onWorstPC <= e.finished {
		return MaxLease
	}
	if e.longerOn[agent] > 0 {
		return 0
	}
	return max(0, e.finished-e.copies)
}

// longestHealthySuccess returns the time of the longest success, without those of PCs that are slower than their speed index says.
// A PC counts as such if its average unit takes much longer than the longest one of all quicker PCs.
func (r *round) longestHealthySuccess(usual float64) float64 {
	type agentTimes struct{ average, longest float64 }
	var agents []agentTimes
	for agent, longest := range r.ledger.LongestSuccesses() {
		c := r.pace.measured[agent]
		agents = append(agents, agentTimes{cmp.Or(c.unitTime, longest).Seconds() * c.speed(), longest.Seconds() * c.speed()})
	}
	slices.SortFunc(agents, func(a, b agentTimes) int { return cmp.Compare(a.average, b.average) })
	longest := usual
	for _, a := range agents {
		if a.average < muchFaster*longest {
			longest = max(longest, a.longest)
		}
	}
	return min(longest, maxSpread*usual)
}
