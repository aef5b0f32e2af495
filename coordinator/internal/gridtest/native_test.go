package gridtest_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// allowNative restarts the agents with a sandbox whose self-test returns the given result.
func allowNative(g *gridtest.Grid, selfTest func() error) {
	for _, m := range g.Agents {
		m.Stop()
		m.Native = selfTest
		m.Start()
		g.AwaitPool(len(g.Agents))
	}
}

func nativeJob(cores uint32, memory uint64) func(*manifest.Manifest) {
	return func(m *manifest.Manifest) {
		m.Runtime, m.Platforms = manifest.RuntimeNative, []string{jobs.Platform()}
		m.Cores, m.Memory = cores, memory
	}
}

// TestLargeUnitIsNotStarved submits units that need a whole machine while small units end at different times.
func TestLargeUnitIsNotStarved(t *testing.T) {
	testenv.Slow(t)
	const memory = 1 << 30
	for name, test := range map[string]struct {
		large func(*manifest.Manifest)
		unit  time.Duration
	}{
		"all cores, long units":   {nativeJob(gridtest.Slots, memory/8), 2 * time.Minute},
		"all cores, short units":  {nativeJob(gridtest.Slots, memory/8), 2 * time.Second},
		"all memory, long units":  {nativeJob(0, memory), 2 * time.Minute},
		"all memory, short units": {nativeJob(0, memory), 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				allowNative(g, func() error { return nil })
				g.Agents[0].SetAllotment(agent.Allotment{Slots: gridtest.Slots, Memory: memory})
				var staggered, crowded atomic.Bool
				g.Work(func(u gridtest.Unit) gridtest.Result {
					for _, other := range g.InHand(u.On) {
						crowded.CompareAndSwap(false, other.Program != u.Program)
					}
					if !staggered.Swap(true) {
						return gridtest.Takes(test.unit * 3 / 2)(u)
					}
					return gridtest.Takes(test.unit)(u)
				})
				small := g.Submit(1000, inBundlesOf(1), func(m *manifest.Manifest) { m.Memory = memory / 8 })
				time.Sleep(4*test.unit + 30*time.Second)
				large := g.Submit(2, test.large)
				large.Await(8*test.unit + 5*time.Second)
				large.Each(1, 1)
				if crowded.Load() {
					g.T.Error("a large unit ran beside a small one")
				}
				before := small.Accepted()
				g.Eventually(2*test.unit+10*time.Second, "the small job continues", func() bool { return small.Accepted() > before })
			})
		})
	}
}

func TestNativeJobRunsOnceTheSandboxWorks(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		var works atomic.Bool
		allowNative(g, func() error {
			if works.Load() {
				return nil
			}
			return errors.New("the disk is full")
		})
		j := g.Submit(2, nativeJob(0, 64<<20))
		time.Sleep(time.Minute)
		if g.Started() > 0 {
			t.Error("a unit started without a sandbox")
		}
		works.Store(true)
		j.Await(time.Minute)
	})
}
