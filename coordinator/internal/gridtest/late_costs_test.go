package gridtest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/ledger"
)

// A PC loses a kept unit after its owner has returned, and has no result to carry the lost time. It is booked at 11:00 although the
// job is still open, and not when the unit ends.
func TestLostKeptUnitsAreBookedAtAFixedHour(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		eleven := time.Date(2000, time.January, 3, 11, 0, 0, 0, time.Local)
		time.Sleep(time.Until(eleven.Add(-time.Hour)))
		g := gridtest.New(t)
		pc := g.Add(peer.AlwaysOn)
		pc.Start()
		g.AwaitPool(1)
		g.Work(func(gridtest.Unit) gridtest.Result { return gridtest.Result{Takes: 5 * time.Hour, Memory: 60 << 20} })
		j := g.Submit(1)
		time.Sleep(30 * time.Minute)
		pc.SetAllotment(agent.Allotment{GiveBack: true, KeepFrozen: time.Hour, KeptMemory: 1 << 20})
		time.Sleep(time.Until(eleven) - time.Second)
		if lost, booked := j.Truth().Rest, g.Spent(g.User.Identity.ID()).CPU[ledger.LostCPU]; lost < 25*time.Minute || booked > 0 {
			t.Errorf("before 11:00, %s are lost and %d µs are booked; want half an hour and nothing", lost, booked)
		}
		time.Sleep(2 * time.Minute)
		spends(t, g, "after 11:00", g.User, j)
	})
}
