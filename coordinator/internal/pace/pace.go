// Package pace estimates the speed of a job or transfer and the time left, and formats both for people.
//
// A round is as many units as run at the same time. Each unit is expected to finish one round's time after the unit whose place it
// takes, which holds both for a steady stream and for long units that finish in waves. A round's time is measured over the latest
// whole rounds, looking back about two minutes and at least 60 units where possible.
//
// Measuring starts when a unit is first seen to finish. That leaves out installation, reused results and earlier work. Time in
// which no unit runs does not count. The estimate assumes that the same PCs stay available.
//
// There is no estimate:
//   - until a further round has finished, with at least 3 units and 5 seconds. A job whose units all run at once never gets one;
//   - while the job is held, or runs fewer than half as many units as it did and still could;
//   - when no unit has finished for two rounds and at least a minute;
//   - when the expected end has passed, as with a last unit that hangs.
package pace

import (
	"slices"
	"time"
)

const (
	window      = 2 * time.Minute
	windowUnits = 60
	minSpan     = 5 * time.Second
	minUnits    = 3
	stallRounds = 2
	minStall    = time.Minute
	step        = time.Second // the least time between two samples
)

// Progress is the state of some work. A transfer counts bytes as units, and runs one at a time.
type Progress struct {
	Done, Open uint64
	Running    uint64 // the open units that are started or leased
	Held       bool   // no further units start
}

// Estimate is a forecast. The zero value means that there is no basis for one.
type Estimate struct {
	Rate float64 // units per second
	Left time.Duration
}

// Pace makes estimates from a series of observations. Its zero value is ready for use.
type Pace struct {
	last    Progress
	lastAt  time.Time
	worked  time.Duration // the time in which units ran, until lastAt
	samples []sample      // taken when units finished
}

type sample struct {
	worked  time.Duration
	done    uint64
	running uint64 // just before
}

// Add records an observation.
func (p *Pace) Add(now time.Time, current Progress) {
	advanced := !p.lastAt.IsZero() && current.Done > p.last.Done
	if advanced || p.last.Running > 0 {
		p.worked += max(0, now.Sub(p.lastAt))
	}
	if current.Done < p.last.Done { // Units were reopened.
		p.samples = nil
	}
	if n := len(p.samples); advanced && n > 0 && p.worked-p.samples[n-1].worked < step {
		p.samples[n-1].done = current.Done
	} else if advanced {
		p.samples = append(p.samples, sample{p.worked, current.Done, p.last.Running})
	}
	p.last, p.lastAt = current, now.Round(0) // The monotonic clock stops while this computer sleeps, but the grid does not.
	needed := windowUnits + shortOfRound(windowUnits, p.round())
	for len(p.samples) > 1 && p.worked-p.samples[1].worked >= window && current.Done-p.samples[1].done >= needed {
		p.samples = p.samples[1:]
	}
}

// Estimate returns the forecast at a time after the last observation.
func (p *Pace) Estimate(now time.Time) Estimate {
	round, done, open := p.round(), p.last.Done, p.last.Open
	if len(p.samples) == 0 || open == 0 || p.last.Held || 2*p.last.Running < min(round, open) {
		return Estimate{}
	}
	from, to := p.sampleAt(done-(done-p.samples[0].done)/round*round), p.sampleAt(done)
	if done-from.done < minUnits || to.worked-from.worked < minSpan {
		return Estimate{}
	}
	rate := float64(done-from.done) / (to.worked - from.worked).Seconds()
	secondsSince := func(s sample) float64 { return (p.worked + now.Sub(p.lastAt) - s.worked).Seconds() }
	// The last unit finishes a whole number of rounds after one that has finished already.
	spare := shortOfRound(open, round)
	predecessor := slices.IndexFunc(p.samples, func(s sample) bool { return done-s.done <= spare })
	left := (float64(open)+float64(spare))/rate - secondsSince(p.samples[predecessor])
	if left <= 0 || secondsSince(to) > max(minStall.Seconds(), stallRounds*float64(round)/rate) {
		return Estimate{}
	}
	return Estimate{Rate: rate, Left: time.Duration(min(left, maxLeft.Seconds()) * float64(time.Second))}
}

// round returns the most units that have recently run at the same time.
func (p *Pace) round() uint64 {
	most := max(1, p.last.Running)
	for _, s := range p.samples {
		most = max(most, s.running)
	}
	return most
}

// shortOfRound returns how many more units would make whole rounds.
func shortOfRound(units, round uint64) uint64 { return (round - units%round) % round }

// sampleAt returns the last sample with at most so many finished units.
func (p *Pace) sampleAt(done uint64) sample {
	for _, s := range slices.Backward(p.samples) {
		if s.done <= done {
			return s
		}
	}
	return p.samples[0]
}
