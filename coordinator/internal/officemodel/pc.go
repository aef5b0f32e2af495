package officemodel

import (
	"math"
	"math/rand/v2"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// PC is a desktop with an owner.
type PC struct {
	ID          jobs.AgentID
	Wake        bool // its policy lets the grid wake it
	On, Working bool

	cores              int
	linux, neverSleeps bool
	arrives, leaves    float64 // today's hours of the owner
	inUse, keptAwake   bool
	current, reported  statistics // up to now, and up to the last midnight
}

// statistics are an agent's own counters.
type statistics struct {
	usefulSeconds          float64
	reactions              []float64 // seconds from the owner's input until work is frozen
	late, swapped, stalled uint64
}

// newPC returns one of a mix in which 70 % can be woken, 10 % never sleep, and one in seven runs Linux.
func newPC(n int) *PC {
	return &PC{ID: jobs.AgentID{byte(n), 1}, cores: []int{4, 8, 8}[n%3], Wake: n%10 < 7, neverSleeps: n%10 == 9, linux: n%7 == 0}
}

// OfferedCores returns the cores that the PC offers now.
func (pc *PC) OfferedCores() int {
	if !pc.On || pc.inUse {
		return 0
	}
	return pc.cores
}

// startDay draws the owner's hours. Of the owners, 85 % come in on a workday.
func (pc *PC) startDay(now time.Time, random *rand.Rand) {
	pc.reported, pc.arrives, pc.leaves = pc.current, 0, 0
	if isWorkday(now) && random.Float64() < 0.85 {
		pc.arrives, pc.leaves = 8.5+0.6*random.NormFloat64(), 17.3+0.8*random.NormFloat64()
	}
}

func (pc *PC) step(now time.Time, workWaits bool, random *rand.Rand) {
	hour := hourOfDay(now)
	inOffice := hour >= pc.arrives && hour < pc.leaves
	chanceOfUse := 0.15 // of returning from a break
	switch {
	case pc.inUse && now.Hour() == 12:
		chanceOfUse = 0.75
	case pc.inUse:
		chanceOfUse = 0.96
	}
	pc.inUse = inOffice && random.Float64() < chanceOfUse
	if pc.inUse && pc.Working {
		pc.interrupt(random)
	}
	pc.keptAwake = pc.Wake && workWaits && !inOffice
	pc.On = inOffice || pc.neverSleeps || pc.keptAwake
	pc.Working = pc.On && !pc.inUse && workWaits
}

// interrupt records that the owner returned to a working PC.
func (pc *PC) interrupt(random *rand.Rand) {
	reaction := 0.02 * math.Exp(0.5*random.NormFloat64())
	switch chance := random.Float64(); {
	case chance < 0.003:
		reaction += 0.25
		pc.current.late++
	case chance < 0.009 && pc.linux:
		pc.current.swapped++
	case chance < 0.012 && pc.linux:
		pc.current.stalled++
	}
	pc.current.reactions = append(pc.current.reactions, reaction)
}

func (pc *PC) disturbanceCounts() []*gridv1.DisturbanceCount {
	return []*gridv1.DisturbanceCount{
		{Kind: "late", Total: pc.reported.late}, {Kind: "swapped", Total: pc.reported.swapped}, {Kind: "stalled", Total: pc.reported.stalled},
	}
}
