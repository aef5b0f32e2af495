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

	needsCopy bool // it is not executing, or there is another reason to copy it
	silent    bool // its agent has sent no recent heartbeat, so the run may have ended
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
	uncertain := leader.silent || !leader.exact || leader.hindered
	switch {
	case c.copy && c.hindered:
		return stopRun // That makes room for a copy on a better PC.
	case leader.stalled && !c.stalled:
		return keepRun
	case (c.copy || leader.copy) && !leader.needsCopy && c.ownTime()+c.otherUnits < MinWorkToKeep:
		return stopRun // Little is lost, and a short draw must not finish while the steward waits for exact progress.
	case c.copy && (leader.needsCopy || uncertain):
		return yieldRun
	case !c.copy && (uncertain || unproven && worthItsSlot):
		return keepRun
	case unproven:
		return yieldRun
	}
	return stopRun
}

// isContested reports whether one of the ranked runs might be stopped, so that exact progress is needed.
func isContested(runs []contender) bool {
	return !runs[0].needsCopy || slices.ContainsFunc(runs[1:], func(c contender) bool { return !c.copy })
}
