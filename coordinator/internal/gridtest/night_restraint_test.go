package gridtest_test

import (
	"context"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs/testenv"
)

// These tests check that the grid wakes no PC in vain, and does not disturb an owner.

// Each PC waits five minutes for its other programs, once. It may also serve as a steward, and wake by its timer for two minutes.
func TestNightBusyPCsDoNotWakeEachOther(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		const pcs, night = 8, time.Hour
		o.addPCs(pcs, homeSubnet, wakePolicy)
		o.goHome(0)
		for _, m := range o.pcs {
			m.Power.RunOtherWork(night)
		}
		o.submit(100, time.Minute)
		before := o.total().Asleep
		time.Sleep(night)
		r := o.total()
		if share := float64(r.Asleep-before) / float64(pcs*night); r.ByPacket > pcs+peer.Copies || share < 0.8 || r.RequestsUnderWork > 0 {
			t.Errorf("asleep for %.3f of the time: %+v", share, r)
		}
	})
}

// The last reports are on a PC that cannot be woken, while two that can have older ones.
func TestNightWaitingReaderBacksOff(t *testing.T) {
	testenv.Nightly(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		const night = 2 * time.Hour
		o.addPCs(2, homeSubnet, wakePolicy)
		o.addPC(peer.Office, homeSubnet, "keep_awake: true")
		wakeable := o.pcs[:2]
		o.AwaitPool(3)
		j := o.submit(40, 2*time.Minute)
		for _, m := range o.pcs {
			m.Owner.Types(false)
		}
		o.until(30*time.Minute, "some units are done", func() bool { return o.Started() > 14 })
		for _, m := range wakeable {
			m.Power.IgnoresPackets, m.Power.NoTimers = true, true
			m.Power.PressSleepButton()
		}
		o.awaitRuns(j, 90*time.Minute)
		o.awaitAllAsleep(21 * time.Minute)
		for _, m := range wakeable {
			m.Power.IgnoresPackets, m.Power.NoTimers = false, false
		}
		c, job := o.connect(o.User, j)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), night)
		defer cancel()
		before := []gridtest.SleepRecord{wakeable[0].Power.Record(), wakeable[1].Power.Record()}
		err := whole(c, job).Await(ctx)
		for i, m := range wakeable {
			after := m.Power.Record()
			if wakes, asleep := after.ByPacket-before[i].ByPacket, after.Asleep-before[i].Asleep; err == nil || wakes == 0 || wakes > 10 || asleep < night*4/5 {
				t.Errorf("PC %d: %d wakes, asleep for %s: %v", i, wakes, asleep, err)
			}
		}
	})
}

// The owner wakes the PC with one key while a peer is calling it, and then only reads.
func TestNightOwnersKeyComesWithAPacket(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy, func(m *gridtest.Machine) { m.Power.IgnoresPackets, m.Power.NoTimers = true, true })
		o.goHome(0)
		o.submit(4, 20*time.Second)
		o.until(time.Minute, "a packet is sent", func() bool { return pc.Power.Record().Packets > 0 })
		pc.Owner.Types(true)
		o.until(time.Minute, "the PC is awake", pc.On)
		pc.Owner.Types(false)
		pressed := time.Now()
		pc.Owner.Sees(func(seen *agent.Observation) { seen.Sessions.Value[0].Input = pressed })
		if after := o.until(10*time.Minute, "units run", func() bool { return o.Running() > 0 }); after < 4*time.Minute {
			t.Errorf("units ran %s after the owner's input", after)
		}
		if r := pc.Power.Record(); r.ByPacket+r.ByTimer > 0 {
			t.Errorf("the PC slept meanwhile: %+v", r)
		}
	})
}

// GNOME resets its idle time at every resume. Only an unlocked PC must then wait for its owner to count as away.
func TestNightDesktopsThatResetTheirIdleTime(t *testing.T) {
	testenv.Slow(t)
	t.Run("locked", func(t *testing.T) { testIdleTimeReset(t, true, time.Minute) })
	t.Run("unlocked", func(t *testing.T) { testIdleTimeReset(t, false, 7*time.Minute) })
}

func testIdleTimeReset(t *testing.T, locked bool, within time.Duration) {
	t.Helper()
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		o.addPCs(9, homeSubnet, wakePolicy)
		for _, m := range o.pcs {
			m.Power.NoTimers = true
		}
		o.goHome(0)
		for _, m := range o.pcs {
			var resumed time.Time
			m.Owner.Sees(func(seen *agent.Observation) {
				if resumed.IsZero() && m.Power.Record().ByPacket > 0 {
					resumed = time.Now()
				}
				if seen.Sessions.Value[0].Locked = locked; !resumed.IsZero() {
					seen.Sessions.Value[0].Input = resumed
				}
			})
		}
		j := o.submit(5, 10*time.Second)
		// The limit starts at the resume. The woken PCs may become the job's stewards, and then grant no lease for 20 s.
		o.until(time.Minute, "a PC wakes", func() bool { return len(o.awake()) > 0 })
		o.awaitRuns(j, within)
		if woken := o.total().ByPacket; woken > peer.Copies {
			t.Errorf("%d PCs were woken", woken)
		}
	})
}

func TestNightWatchingAllJobsEndsWithoutWaking(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(2, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(2, 10*time.Second)
		o.awaitRuns(j, 3*time.Minute)
		o.awaitAllAsleep(5 * time.Minute)
		c, job := o.connect(o.User, j)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		before := o.total().Packets
		monitor, err := userjob.WatchAll(ctx, c)
		if err != nil {
			t.Fatal(err)
		}
		all, err := monitor.Await(ctx, nil)
		if err != nil || !all[0].Complete() {
			t.Errorf("%+v, %v", all, err)
		}
		if _, err := c.Files.BlobReader(ctx, job.ID)(job.Manifest.Program); err != nil {
			t.Errorf("the coordinator does not supply the job's file: %v", err)
		}
		if packets := o.total().Packets - before; packets > 0 {
			t.Errorf("%d packets were sent", packets)
		}
	})
}
