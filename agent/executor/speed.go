package executor

import (
	"math"
	"runtime"
	"sync"
	"time"
)

const (
	// The measurement takes the fastest of speedRounds short rounds. One of them runs without being preempted, so the result
	// does not show how busy the machine is. The CPU clocks of some systems are too coarse for rounds this short.
	speedRounds = 30
	speedSteps  = 200_000
	// typicalRound is the time of one round on a typical office PC, whose speed is typicalSpeed.
	typicalRound = 500 * time.Microsecond
	typicalSpeed = 1000
	// speedStep rounds the result, so that equal machines report equal speeds.
	speedStep = 50
)

var machineSpeed = sync.OnceValue(func() uint32 { return speedOf(fastestRound()) })

// Speed returns the speed of one of this machine's cores, where 1000 is a typical office PC. The first call measures it, which
// takes about 20 ms. It is a rough guide for scheduling, not a benchmark.
func (p *Pool) Speed() uint32 { return machineSpeed() }

// speedOf converts the time of a round into a speed. It returns 0, for unknown, if the clock was too coarse to measure it.
func speedOf(round time.Duration) uint32 {
	if round <= 0 {
		return 0
	}
	steps := math.Round(typicalSpeed * float64(typicalRound) / float64(round) / speedStep)
	return speedStep * uint32(min(max(steps, 1), 1000))
}

func fastestRound() time.Duration {
	fastest := time.Duration(math.MaxInt64)
	var table [4096]uint64
	for range speedRounds {
		began := time.Now()
		x, sum := uint64(1), 0.0
		for range speedSteps { // The loop mixes integer, memory and floating-point work.
			x = x*6364136223846793005 + 1442695040888963407
			table[x>>52] ^= x
			sum = sum*0.5 + float64(table[(x>>40)%uint64(len(table))]>>11)
		}
		runtime.KeepAlive(sum)
		fastest = min(fastest, time.Since(began))
	}
	return fastest
}
