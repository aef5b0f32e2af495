package gridtest_test

import (
	"fmt"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
)

// habit is what happens to a PC when its owner leaves.
type habit string

const (
	leftOn         habit = "left on"
	sleepsWhenIdle habit = "sleeps when idle"
	shutDown       habit = "shut down at night"
	takenHome      habit = "laptop"
)

// These are in hours. All but the first are the default policy's.
const (
	deskSleepAfter    = 0.5
	deskIdleAfter     = 5. / 60
	deskGiveBackAfter = 10. / 60
	deskKeepFrozen    = 12
)

// plannedDays is how far ahead the owners' days are drawn.
const plannedDays = 14

// deskPC is a PC of a workplace.
type deskPC struct {
	*gridtest.Machine
	habit     habit
	available []period // when it may run units
	shutdowns []float64
}

type period struct{ from, to float64 }

// addPC adds a PC with 16 GiB of memory, and draws its owner's days. The owner starts it on Monday morning.
func (w *workplace) addPC(h habit, cores int) *deskPC {
	class := peer.Office
	if h == takenHome {
		class = peer.Laptop
	}
	pc := &deskPC{Machine: w.Add(class), habit: h}
	pc.Cores, pc.Native = cores, func() error { return nil }
	pc.Owner = &gridtest.Owner{Policy: "native: true\n", PollSlowdown: 60}
	if w.scale != 1 {
		pc.Owner.Policy += fmt.Sprintf("idle: %s\nresume_after: %[1]s\ngive_back_after: %s\nkeep_frozen: %s\n",
			w.duration(deskIdleAfter), w.duration(deskGiveBackAfter), w.duration(deskKeepFrozen))
	}
	pc.Owner.Sees(func(o *agent.Observation) { o.Memory.Value.Total, o.Memory.Value.Available = 16*gibibyte, 8*gibibyte })
	if h == sleepsWhenIdle || h == takenHome {
		pc.Power = &gridtest.Power{SleepAfter: w.duration(deskSleepAfter)}
	}
	w.pcs = append(w.pcs, pc)
	w.planWorkdays(pc)
	return pc
}

// planWorkdays draws when an owner arrives and leaves. Owners stay away at weekends, and on one other day in ten.
func (w *workplace) planWorkdays(pc *deskPC) {
	var lastLeft float64
	for d := range plannedDays {
		if d%7 >= 5 || d > 0 && w.random.Float64() < 0.1 {
			continue
		}
		midnight := float64(24 * d)
		arrives, leaves := midnight+w.between(8, 9.5), midnight+w.between(16.5, 18.5)
		if d > 0 && (pc.habit == leftOn || pc.habit == sleepsWhenIdle) {
			pc.addAbsence(period{lastLeft, arrives})
		}
		w.at(arrives, pc.ownerArrives)
		w.planBreaks(pc, midnight)
		w.at(leaves, pc.ownerGoesHome)
		if lastLeft = leaves; pc.habit == shutDown {
			pc.shutdowns = append(pc.shutdowns, leaves)
		}
	}
}

// planBreaks draws a day's lunch and up to two meetings.
func (w *workplace) planBreaks(pc *deskPC, midnight float64) {
	draw := func(earliest, latest, shortest float64) period {
		from := midnight + w.between(earliest, latest)
		return period{from, from + w.between(shortest, 1)}
	}
	early, lunch, late := draw(10, 10.7, 0.2), draw(12, 12.7, 0.5), draw(14, 15.2, 0.2)
	for _, away := range []period{early, lunch, late} {
		if away != lunch && w.random.Float64() < 0.3 {
			continue
		}
		pc.addAbsence(away)
		w.at(away.from, func() { pc.Owner.Types(false) })
		w.at(away.to, func() { pc.Owner.Types(true) })
	}
}

// addAbsence records the part of an owner's absence in which the PC may run units.
func (pc *deskPC) addAbsence(away period) {
	if pc.Power != nil {
		away.to = min(away.to, away.from+deskSleepAfter)
	}
	if away.from += deskIdleAfter; away.from < away.to {
		pc.available = append(pc.available, away)
	}
}

func (pc *deskPC) ownerArrives() {
	pc.Owner.Types(true)
	if pc.Node() == nil {
		pc.Start()
	}
}

func (pc *deskPC) ownerGoesHome() {
	pc.Owner.Types(false)
	switch pc.habit {
	case shutDown:
		pc.Stop()
	case takenHome:
		pc.Power.PressSleepButton()
	case leftOn, sleepsWhenIdle:
	}
}
