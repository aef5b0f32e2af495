package gridtest_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

const (
	officeSlots = 8
	// officeWindow is the time over which a rate of commits is measured.
	officeWindow = 10 * time.Second
)

// busyOffice is a pool of eight-slot PCs with more work than slots.
type busyOffice struct{ *gridtest.Grid }

// TestLargeOffice needs gigabytes of memory, so it has a process of its own.
func TestLargeOffice(t *testing.T) {
	testenv.Nightly(t)
	size := os.Getenv("OFFICE_PCS")
	if size == "" {
		t.Skip("runs with TEST_SUITE=nightly and OFFICE_PCS: make large-office")
	}
	pcs, err := strconv.Atoi(size)
	if err != nil || pcs < 10 {
		t.Fatalf("OFFICE_PCS is %q, expected a number from 10", size)
	}
	runBusyOffice(t, pcs, 20)
}

func TestSmallBusyOffice(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	runBusyOffice(t, 4, 3)
}

func runBusyOffice(t *testing.T, pcs, submitters int) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		g.OwnersAway = true
		for range pcs {
			m := g.Add(peer.Office)
			m.Cores = officeSlots
			m.Start()
			time.Sleep(200 * time.Millisecond)
		}
		g.AwaitPool(pcs)
		o := &busyOffice{Grid: g}
		g.Work(gridtest.Takes(time.Second))
		for _, units := range []int{16, pcs * officeSlots} {
			time.Sleep(5 * time.Second)
			t.Logf("figure: %d units of a second take %s on the idle pool", units, g.Submit(uint64(units), defaultSettings).Await(time.Minute))
		}

		o.work(1, 20*time.Second) // All reports go to the same three stewards.
		o.work(submitters, 2*time.Minute)

		var stops sync.WaitGroup // One after another, each would hand its reports over to the next.
		for _, m := range g.Agents {
			stops.Go(m.Stop)
		}
		stops.Wait()
	})
}

// work has each of some people submit a job, with four units for every slot in total, and checks how the pool runs them.
func (o *busyOffice) work(submitters int, unitTime time.Duration) {
	o.Work(func(u gridtest.Unit) gridtest.Result {
		spread := jobs.DigestOf(fmt.Append(nil, u.Program, u.Number))[0]
		return gridtest.Takes(unitTime/2 + unitTime*time.Duration(spread)/256)(u)
	})
	slots, began, traffic := len(o.Agents)*officeSlots, time.Now(), o.Traffic()
	all := make([]*gridtest.Job, submitters)
	var people sync.WaitGroup
	for i := range all {
		name := fmt.Sprintf("person-%d-of-%d", i, submitters)
		user := o.NewUser(peer.Submitter, name)
		people.Go(func() { all[i] = user.SubmitProgram([]byte(name), uint64(4*slots/submitters), defaultSettings) })
	}
	if people.Wait(); o.T.Failed() {
		o.T.FailNow()
	}
	for _, j := range all {
		people.Go(func() { j.CompleteWithin(10 * unitTime) })
	}
	commits := o.peakCommitRate(people.Wait)
	for _, j := range all {
		j.Each(1, 1)
	}
	used := busySlots(all, began.Add(unitTime/2), began.Add(3*unitTime)) / float64(slots)
	o.T.Logf("figure: %d PCs, %d jobs with units of %s: done after %s, %.1f%% of the slots used, at most %.1f commits a second, bytes %+v",
		len(o.Agents), submitters, unitTime, time.Since(began).Round(time.Second), 100*used, commits, o.Traffic().Minus(traffic))
	if used < 0.95 || commits > 8 {
		o.T.Error("expected at least 95% of the slots used, and at most 8 commits a second")
	}
}

// peakCommitRate returns the most commits a second that any PC made until wait returned.
func (o *busyOffice) peakCommitRate(wait func()) float64 {
	done := make(chan struct{})
	go func() {
		defer close(done)
		wait()
	}()
	peak, last := 0, map[*gridtest.Machine]int{}
	for {
		for _, m := range o.Agents {
			now := m.Commits()
			peak, last[m] = max(peak, now-cmp.Or(last[m], now)), now
		}
		select {
		case <-done:
			return float64(peak) / officeWindow.Seconds()
		case <-time.After(officeWindow):
		}
	}
}

// busySlots returns the average number of units that ran during a period, and later finished.
func busySlots(all []*gridtest.Job, from, to time.Time) float64 {
	var busy time.Duration
	for _, j := range all {
		for unit := range j.Manifest.Units {
			for _, r := range j.Ran(unit) {
				busy += max(0, min(r.Ended.Sub(from), to.Sub(from))-max(r.Started.Sub(from), 0))
			}
		}
	}
	return busy.Seconds() / to.Sub(from).Seconds()
}
