package executor

import (
	"math"
	"runtime"
	"sync"
	"time"

	"idlegrid/agent/executor/internal/host"
)

const (
	// A measurement takes the fastest of speedRounds short rounds. One of them runs without being preempted, and after an idle core
	// has raised its clock rate, so the result does not show how busy the machine is.
	speedRounds = 30
	speedSteps  = 200_000
	// typicalRound is the time of one round on a typical office PC, whose speed is typicalSpeed.
	typicalRound = 500 * time.Microsecond
	typicalSpeed = 1000
	// speedStep rounds the result, so that equal machines report equal speeds.
	speedStep = 50
	// farSlower is the slowdown from which a machine loses time. A healthy laptop can be four times slower when all its cores are busy.
	farSlower = 5
	// remeasureAfter spaces the measurements, as a multiple of their duration. They then cost at most 0.05 % of a core.
	remeasureAfter = 2000
)

var machineSpeed = &Speedometer{TimeRound: timeRound}

// Speed returns the speed of one of this machine's cores; see Speedometer.Speed.
func (p *Pool) Speed() uint32 { return machineSpeed.Speed() }

// Speedometer measures a machine's speed, and notices when it has fallen far below the first measurement. It is safe for concurrent use.
type Speedometer struct {
	// TimeRound does a fixed amount of work, and returns how long that took.
	TimeRound func() time.Duration

	mu            sync.Mutex
	first, latest time.Duration // the fastest round of each measurement
	validUntil    time.Time     // of the latest one; zero before the first
}

// Speed returns the first measurement, where 1000 is a typical office PC and 0 is unknown. The first call takes about 20 ms. The result
// is a rough guide for scheduling, not a benchmark.
func (s *Speedometer) Speed() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.validUntil.IsZero() {
		s.measure()
	}
	return speedOf(s.first)
}

// Lost returns the part of some recent computing time that was lost because the machine has become far slower.
func (s *Speedometer) Lost(computing time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().After(s.validUntil) {
		s.measure()
	}
	if s.first <= 0 || s.latest <= farSlower*s.first {
		return 0
	}
	return time.Duration(float64(computing) * (1 - float64(s.first)/float64(s.latest)))
}

// measure ends as soon as a round shows that the machine is not far slower than at first.
func (s *Speedometer) measure() {
	fastest, rounds := s.TimeRound(), 1
	for ; rounds < speedRounds && fastest > farSlower*s.first; rounds++ {
		fastest = min(fastest, s.TimeRound())
	}
	if s.validUntil.IsZero() {
		s.first = fastest
	}
	s.latest, s.validUntil = fastest, time.Now().Add(max(MeterInterval, remeasureAfter*time.Duration(rounds)*fastest))
}

// speedOf converts the time of a round into a speed. It returns 0, for unknown, if the clock was too coarse to measure it.
func speedOf(round time.Duration) uint32 {
	if round <= 0 {
		return 0
	}
	steps := math.Round(typicalSpeed * float64(typicalRound) / float64(round) / speedStep)
	return speedStep * uint32(min(max(steps, 1), 1000))
}

func timeRound() time.Duration {
	var table [4096]uint64
	began := host.PreciseNow()
	x, sum := uint64(1), 0.0
	for range speedSteps { // The loop mixes integer, memory and floating-point work.
		x = x*6364136223846793005 + 1442695040888963407
		table[x>>52] ^= x
		sum = sum*0.5 + float64(table[(x>>40)%uint64(len(table))]>>11)
	}
	runtime.KeepAlive(sum)
	return host.PreciseNow().Sub(began)
}
