package gridtest_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs/testenv"
)

// These tests check that the progress of a job outlasts a sleep.

// All stewards sleep at once and without warning, so the remaining PC cannot fetch the reports afterwards.
func TestNightStewardsHandOverBeforeTheySleep(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		for range peer.Copies + 1 {
			o.addPC(peer.Office, homeSubnet, "keep_awake: true", unannounced)
		}
		o.AwaitPool(len(o.Agents))
		j := o.submit(6, time.Minute)
		for _, m := range o.Coordinator.Stewards(j) {
			m.Owner.Types(false)
		}
		o.until(sleepAfter+2*time.Minute, "the stewards sleep", func() bool { return len(o.awake()) == 1 })
		o.AwaitPool(1)
		if s := o.status(j); s.Accepted != 6 || !s.Over() {
			t.Errorf("the job is not over: %+v", s)
		}
	})
}

// No other agent was awake, so the PC need not wait for a peer to tell it what was done during its sleep.
func TestNightLastPCWorksAloneAfterAnUnannouncedSleep(t *testing.T) {
	runNight(t, func(_ *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy)
		o.AwaitPool(1)
		j := o.submit(2, time.Minute)
		pc.Owner.Types(false)
		time.Sleep(2 * time.Minute)
		o.Coordinator.Cut()
		pc.Power.Skip(time.Hour) // Power.Unannounced would still call Agent.Suspend.
		o.awaitRuns(j, 10*time.Minute)
	})
}

// A copy of a lost result turns up, which closes its unit without a new record.
func TestNightRecoveredResultsStayFinished(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		server := o.Add(peer.AlwaysOn)
		server.Start()
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy, unannounced) // Its owner is at work, so it runs no units.
		o.AwaitPool(2)
		j := o.submit(2, time.Second)
		j.Await(time.Minute)
		server.Cut()
		pc.Stop()
		if err := os.RemoveAll(filepath.Join(pc.State, "blobs")); err != nil {
			t.Fatal(err)
		}
		pc.Start()
		o.until(30*time.Minute, "the results count as lost", func() bool { return j.Counts(pc).Open == 2 })
		time.Sleep(2 * time.Minute) // The PC's notice now lists the units as open.

		server.StoreOnly = true
		server.Start()
		o.until(10*time.Minute, "the results are back", j.Done)
		time.Sleep(5 * time.Minute) // The PC gets its copies again.
		server.Cut()
		pc.Owner.Types(false)
		o.until(2*sleepAfter, "the PC sleeps", func() bool { return pc.Power.Asleep() && o.Coordinator.Eligible() == 0 })
		if s := o.status(j); s.Accepted != 2 {
			t.Errorf("finished units count as open while the PC sleeps: %+v", s)
		}
	})
}
