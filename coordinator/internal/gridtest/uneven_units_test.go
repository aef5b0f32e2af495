package gridtest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/testenv"
)

// unevenTimes returns the times of 16 units, of which the longest takes eight times as long as the shortest. Seed 0 spaces them
// evenly, in ascending order.
func unevenTimes(seed uint64, shortest time.Duration) []time.Duration {
	times, random := make([]time.Duration, 16), rand.New(rand.NewPCG(seed, 0))
	for i := range times {
		position := float64(i) / 15
		if seed != 0 && i > 0 && i < 15 {
			position = random.Float64()
		}
		times[i] = time.Duration(float64(shortest) * (1 + 7*position))
	}
	if seed != 0 {
		random.Shuffle(len(times), func(i, j int) { times[i], times[j] = times[j], times[i] })
	}
	return times
}

// runUnevenJob runs a job on six idle PCs of equal speeds. The first PC to start a unit then becomes slower by a factor.
// It returns the job's duration relative to its longest unit, and the share of CPU time that was wasted.
func runUnevenJob(t *testing.T, times []time.Duration, cores, slowdown int) (duration, waste float64) {
	synctest.Test(t, func(t *testing.T) {
		g := gridtest.New(t)
		g.OwnersAway = true
		for range 6 {
			m := g.Add(peer.Office)
			m.Cores = cores
			m.Start()
		}
		g.AwaitPool(6)
		var slow atomic.Pointer[gridtest.Machine]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if slow.CompareAndSwap(nil, u.On); slow.Load() == u.On {
				u.On.SlowDown(slowdown)
				return gridtest.Takes(time.Duration(slowdown) * times[u.Number])(u)
			}
			return gridtest.Takes(times[u.Number])(u)
		})
		units, longest := uint64(len(times)), slices.Max(times)
		duration = awaitAccepted(g, g.Submit(units, defaultSettings), units, 10*longest).Seconds() / longest.Seconds()
		time.Sleep(time.Minute)
		var useful, used time.Duration
		for _, d := range times {
			useful += d
		}
		for _, m := range g.Agents {
			used += m.Computed()
		}
		waste = 1 - useful.Seconds()/used.Seconds()
	})
	return duration, waste
}

func TestUnevenUnitsAreNotCopied(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	if duration, waste := runUnevenJob(t, unevenTimes(0, 2*time.Minute), 4, 1); duration > 1.05 || waste > 0.1 {
		t.Errorf("the job took %.2f times its longest unit, and wasted %.0f %%", duration, 100*waste)
	}
}

func TestUnevenUnitsAreCopiedFromAHungPC(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	if duration, _ := runUnevenJob(t, unevenTimes(1, 2*time.Minute), 4, 1000); duration > 2.5 {
		t.Errorf("the job took %.2f times its longest unit", duration)
	}
}

func TestOfficeUnevenUnits(t *testing.T) {
	needFigures(t)
	const seeds = 8
	for _, c := range []struct {
		cores      int
		slowdown   int
		earlyExits int
	}{{2, 1, 0}, {4, 1, 0}, {8, 1, 0}, {4, 1, 1}, {4, 10, 0}} {
		t.Run(fmt.Sprintf("%d cores, slowdown %d, %d early exits", c.cores, c.slowdown, c.earlyExits), func(t *testing.T) {
			var durations, wastes []float64
			var meanWaste float64
			for seed := range uint64(seeds) {
				times := unevenTimes(seed, 15*time.Minute)
				for i := range c.earlyExits {
					times[i] = time.Second
				}
				duration, waste := runUnevenJob(t, times, c.cores, c.slowdown)
				durations, wastes, meanWaste = append(durations, duration), append(wastes, 100*waste), meanWaste+100*waste/seeds
			}
			t.Logf("figure: %s took %.2f times the longest unit, and wasted %.1f %% (%.1f to %.1f)",
				t.Name(), geometricMean(durations), meanWaste, slices.Min(wastes), slices.Max(wastes))
		})
	}
}
