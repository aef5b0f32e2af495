package worker

import (
	"slices"
	"testing"
	"time"

	"idlegrid/jobs/manifest"
)

func TestStopEndsRunningAndQueuedUnitsButNotTheirBundle(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = takes(10 * time.Minute)
		job := r.submit(3, inBundlesOf(3), func(m *manifest.Manifest) { m.Retries = 2 })
		r.pass(time.Minute)
		r.agent.Stop(job.ID, 0, 2)
		r.Wake(job.ID)
		if r.pass(5 * time.Second); r.counts(job).Stopped != 2 {
			t.Errorf("got %+v, expected two stopped units", r.counts(job))
		}
		if r.pass(10 * time.Minute); r.counts(job).Accepted != 1 || !slices.Equal(r.starts(), []uint64{0, 1}) {
			t.Errorf("%+v after starting %v", r.counts(job), r.starts())
		}
		for _, request := range r.sent() {
			if request.GetFailureSample() != nil {
				t.Errorf("the steward got a stop as a failure: %v", request)
			}
		}
	})
}

func TestStopOfAFinishedUnitHastensItsReport(t *testing.T) {
	withRig(t, func(r *rig) {
		job := r.submit(9, inBundlesOf(9))
		r.pass(2*time.Minute + 10*time.Second)
		before := r.counts(job).Accepted
		r.agent.Stop(job.ID, 1)
		r.Wake(job.ID)
		if r.pass(10 * time.Second); before != 1 || r.counts(job).Accepted != 2 {
			t.Errorf("%d units were accepted before the stop, and afterwards: %+v", before, r.counts(job))
		}
	})
}
