package steward

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/jobs"
)

// steadyAfter is longer than a lunch break or a meeting. A run that has lasted so long is as steady as any other.
const steadyAfter = 90 * time.Minute

// contender is one of the concurrent runs of a bundle.
type contender struct {
	progress
	agent jobs.AgentID
	speed float64

	overrun bool // it has run far longer than the finished units
	silent  bool // its agent has sent no recent heartbeat, so the run may have ended
	unknown bool // its agent reports no progress, so that is only an estimate
}

// verdict is the decision about one run. A greater one overrides a lesser one.
type verdict int

const (
	keepRun  verdict = iota
	yieldRun         // it continues until another job needs its slot
	stopRun
)

// rankRuns sorts runs so that the furthest is first. The order does not depend on the previous one.
func rankRuns(runs []contender) {
	// A checkpoint's CPU time was measured on another PC. That was most likely the one whose own run began earliest in the unit.
	author := slices.MinFunc(runs, func(a, b contender) int {
		return cmp.Or(cmp.Compare(a.checkpoint, b.checkpoint), cmp.Compare(b.ownTime(), a.ownTime()), a.agent.Compare(b.agent))
	})
	work := func(c contender) float64 {
		return c.checkpoint.Seconds()/cmp.Or(author.cpuShare, 1)*author.speed + (c.ownTime()+c.otherUnits).Seconds()*c.speed
	}
	slices.SortFunc(runs, func(a, b contender) int {
		return cmp.Or(cmp.Compare(work(b), work(a)), cmp.Compare(a.copyRank(), b.copyRank()), a.agent.Compare(b.agent))
	})
}

// copyRank keeps an original before its copy while neither has started.
func (c contender) copyRank() int {
	if c.copy {
		return 1
	}
	return 0
}

// judgeRun decides about a run, given the runs that are further. With rankRuns it is the whole rule; see the package comment.
func judgeRun(run contender, further []contender) (v verdict) {
	for _, leader := range further {
		v = max(v, run.verdictBehind(leader))
	}
	return v
}

func (c contender) verdictBehind(leader contender) verdict {
	// A run that has resumed, or overtaken the original, may have its PC only for a break.
	unproven := (leader.kept > 0 || leader.copy) && leader.running < min(c.running, steadyAfter)
	// Running both has so far cost less than the work that this run had done when the leader resumed.
	worthItsSlot := leader.running < c.running-leader.running
	switch {
	case leader.stalled && !c.stalled:
		return keepRun
	case c.copy || c.unknown || leader.unknown && !leader.silent:
		return yieldRun
	case leader.silent || !leader.exact || unproven && worthItsSlot:
		return keepRun
	case unproven || leader.overrun && !c.overrun:
		return yieldRun
	}
	return stopRun
}

// isContested reports whether one of the ranked runs might be stopped, so that exact progress is needed.
func isContested(runs []contender) bool {
	return slices.ContainsFunc(runs[1:], func(c contender) bool { return !c.copy && !c.unknown })
}
