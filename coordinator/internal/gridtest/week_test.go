package gridtest_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
)

// TestWeek is a benchmark: nine eight-core PCs without a server get two jobs of long units on each working day. It reports the
// wasted CPU time by cause, and the jobs' duration relative to an ideal schedule. WEEK_SEEDS is the number of weeks, and WEEK_SCALE
// is the workplace's scale.
func TestWeek(t *testing.T) {
	needFigures(t)
	scale := float64(setting(t, "WEEK_SCALE", 20))
	for seed := 1; seed <= setting(t, "WEEK_SEEDS", 3); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorkplace(t, uint64(seed), scale)
				w.planWeek()
				w.runJobs(plannedDays * 24)
				use := w.cpuUse(w.Agents)
				t.Logf("figure: week %d took %.2f times the ideal, and wasted %.1f %%\n%s",
					seed, w.totalDuration()/w.idealDuration(), use.percentWasted(), use.causes())
			})
		})
	}
}

func (w *workplace) planWeek() {
	const cores, cpuHoursPerJob = 8, 110
	for _, h := range []habit{leftOn, leftOn, leftOn, sleepsWhenIdle, sleepsWhenIdle, shutDown, shutDown, takenHome, takenHome} {
		w.addPC(h, cores)
	}
	tuesdayNight, saturday := period{24 + 19, 2*24 + 8}, period{5*24 + 2, 6 * 24}
	for _, off := range []period{tuesdayNight, saturday} {
		w.at(off.from, w.Coordinator.Stop)
		w.at(off.to, w.Coordinator.Start)
	}
	for d := range 5 {
		w.planJob(float64(24*d)+w.between(9.6, 12), cpuHoursPerJob)
		w.planJob(float64(24*d)+w.between(14.6, 17), cpuHoursPerJob)
	}
}

// totalDuration adds up the hours from each job's submission to its end.
func (w *workplace) totalDuration() (sum float64) {
	for _, j := range w.jobs {
		sum += j.doneAt - j.submitAt
	}
	return sum
}

// idealDuration is totalDuration for a scheduler that knows all units' lengths and all owners' plans, and ignores memory. It puts
// each unit, the longest first, on the core that finishes it soonest. It neither moves nor repeats a unit.
func (w *workplace) idealDuration() (sum float64) {
	var cores []*deskPC
	for _, pc := range w.pcs {
		cores = append(cores, slices.Repeat([]*deskPC{pc}, pc.Cores)...)
	}
	busyUntil := make([]float64, len(cores))
	for _, j := range w.jobs {
		var doneAt float64
		for _, length := range slices.Backward(slices.Sorted(slices.Values(j.lengths))) {
			best, bestEnd := 0, math.Inf(1)
			for i, pc := range cores {
				if end := pc.earliestEnd(max(busyUntil[i], j.submitAt), length); end < bestEnd {
					best, bestEnd = i, end
				}
			}
			busyUntil[best], doneAt = bestEnd, max(doneAt, bestEnd)
		}
		sum += doneAt - j.submitAt
	}
	return sum
}

// earliestEnd returns when the PC can finish a unit that is ready at a given time. A shutdown loses the unit's progress.
func (pc *deskPC) earliestEnd(readyAt, length float64) float64 {
	left, frozenAt := length, readyAt
	for _, free := range pc.available {
		if free.to <= readyAt {
			continue
		}
		start := max(free.from, readyAt)
		if slices.ContainsFunc(pc.shutdowns, func(at float64) bool { return frozenAt <= at && at <= start }) {
			left = length
		}
		if start+left <= free.to {
			return start + left
		}
		left, frozenAt = left-(free.to-start), free.to
	}
	return math.Inf(1)
}
