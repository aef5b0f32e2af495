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
