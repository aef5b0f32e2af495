package ctl

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vbauerster/mpb/v8"

	"idlegrid/coordinator/internal/pace"
)

func TestProgressLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &progress{workers: "core", pace: &pace.Pace{}}
		p.showLines(&out, 5*time.Second)
		p.Update(localProgress(10, 0, 200, 2))
		p.First("compiling tour.wasm")
		time.Sleep(5 * time.Second)
		synctest.Wait()
		p.Update(localProgress(12, 0, 200, 2))
		time.Sleep(9 * time.Second)
		p.Update(localProgress(30, 1, 200, 1))
		time.Sleep(10 * time.Second) // the second line would have nothing new
		p.Update(localProgress(200, 1, 200, 1))
		p.Close()
		p.Close()
		want := "10 of 200 units, compiling tour.wasm\n12 of 200 units, 2 cores\n30 of 200 units, 1 failed, 1 core, about 1 min left\n"
		if out.String() != want {
			t.Errorf("wrote %q, expected %q", out.String(), want)
		}
	})
}

func TestProgressBar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &progress{workers: "agent", pace: &pace.Pace{}}
		p.showBar(mpb.WithOutput(&out), mpb.WithAutoRefresh())
		p.Update(localProgress(0, 0, 4, 3))
		time.Sleep(2 * time.Second)
		p.Update(localProgress(2, 0, 4, 3))
		time.Sleep(time.Second)
		p.Update(localProgress(4, 0, 4, 3))
		p.Close()
		for _, want := range []string{"0 of 4 units, 3 agents", "2 of 4 units, ", "4 of 4 units, 3 agents"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%q is not in %q", want, out.String())
			}
		}
	})
}

func TestProgressBarEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := &progress{workers: "agent", pace: &pace.Pace{}}
		p.showBar(mpb.WithOutput(&out), mpb.WithAutoRefresh())
		p.Update(localProgress(1, 1, 4, 3))
		p.Close() // must return
		if !strings.Contains(out.String(), "1 of 4 units, 1 failed, 3 agents") {
			t.Errorf("wrote %q", out.String())
		}
	})
}

func TestProgressGoesBackOnlyForARetry(t *testing.T) {
	var w waitDisplay
	for i, step := range []struct {
		done, shown uint64
		runs        int
	}{{5, 5, 1}, {2, 5, 1}, {4, 5, 1}, {9, 9, 1}, {7, 7, 2}} {
		if got := w.withoutSetback(progressState{done: step.done, total: 10}, step.runs); got.done != step.shown {
			t.Errorf("step %d shows %d units, expected %d", i, got.done, step.shown)
		}
	}
}
