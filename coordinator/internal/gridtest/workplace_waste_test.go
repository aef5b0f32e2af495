package gridtest_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/internal/gridtest"
)

// cpuUse is the CPU time of a workplace's runs. Only the first run to finish a unit is useful.
type cpuUse struct {
	total, useful time.Duration
	wasted        map[string]time.Duration // by cause
}

// cpuUse adds up the runs on some machines. Every unit must have finished.
func (w *workplace) cpuUse(on []*gridtest.Machine) cpuUse {
	use := cpuUse{wasted: map[string]time.Duration{}}
	for _, j := range w.jobs {
		for unit := range j.Manifest.Units {
			winner := slices.MinFunc(j.Ran(unit), func(a, b gridtest.UnitRun) int { return a.Ended.Compare(b.Ended) })
			for _, run := range j.Runs(unit) {
				if !slices.Contains(on, run.On) {
					continue
				}
				cpu, _ := run.Progress()
				use.total += cpu
				if run.ID == winner.ID {
					use.useful += cpu
				} else {
					use.wasted[causeOfWaste(run, winner)] += cpu
				}
			}
		}
	}
	return use
}

func causeOfWaste(run, winner gridtest.UnitRun) string {
	switch {
	case run.Started.After(winner.Ended):
		return "started after the unit had finished"
	case run.IsCopy:
		return "started while another run was computing"
	case run.Err != nil && run.Stopped.Before(winner.Ended):
		return stoppedBy(run.Err)
	case run.ID > winner.ID:
		return "a replacement, beaten by the resumed run"
	}
	return "kept or resumed, beaten by its replacement"
}

func stoppedBy(err error) string { return "stopped: " + err.Error() }

func (u cpuUse) percentOfTotal(cpu time.Duration) float64 {
	return 100 * float64(cpu) / float64(u.total)
}

func (u cpuUse) percentWasted() float64 { return u.percentOfTotal(u.total - u.useful) }

// causes returns a line for each cause of waste.
func (u cpuUse) causes() string {
	var lines []string
	for _, cause := range slices.Sorted(maps.Keys(u.wasted)) {
		lines = append(lines, fmt.Sprintf("%5.1f %% %s", u.percentOfTotal(u.wasted[cause]), cause))
	}
	return strings.Join(lines, "\n")
}
