package gridtest_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// These tests check the commands that act on a job while the PCs sleep.

func TestNightVerifyWakesPCs(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		o.addPCs(3, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(9, 5*time.Second)
		o.awaitRuns(j, 3*time.Minute)
		j.Await(time.Minute)
		verified(o.Grid, j, userjob.VerifyOptions{Percent: 100}, verify.Verified)
		o.awaitAllAsleep(5 * time.Minute)
		verified(o.Grid, j, userjob.VerifyOptions{Percent: 100}, verify.Verified)
	})
}

// The first unit does not need what the broken PC lacks.
func TestNightPartlyBrokenPCDoesNotFailAJob(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		o.addPCs(1, homeSubnet, wakePolicy)
		o.goHome(0)
		broken := o.Add(peer.AlwaysOn)
		broken.Start()
		time.Sleep(time.Minute)
		o.Work(func(u gridtest.Unit) gridtest.Result {
			if u.On == broken && u.Number > 0 {
				return missingLibrary(u)
			}
			return gridtest.Takes(time.Second)(u)
		})
		j := o.Submit(6, func(m *manifest.Manifest) { m.Retries = 2 })
		j.Await(5 * time.Minute)
		j.Complete()
	})
}

func TestNightReleaseWakesPCs(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(3, homeSubnet, wakePolicy)
		for _, m := range o.pcs {
			m.Power.NoTimers = true
		}
		o.goHome(0)
		j := o.submit(18, time.Minute)
		o.until(2*time.Minute, "units run", func() bool { return o.Running() > 0 })
		changeControl(o.Grid, j, func(c *record.Control) { c.Held = true })
		o.awaitAllAsleep(10 * time.Minute)
		woken := o.total().ByPacket
		if time.Sleep(time.Hour); o.total().ByPacket > woken {
			t.Error("a held job has woken PCs")
		}
		changeControl(o.Grid, j, func(c *record.Control) { c.Held = false })
		o.awaitRuns(j, 6*time.Minute)
	})
}

func TestNightOnlyAHoldForFailuresKeepsPCsAsleep(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		result    gridtest.Work
		wantWoken bool
	}{"quiet exits": {grep(1000), true}, "errors": {missingLibrary, false}} {
		t.Run(name, func(t *testing.T) {
			runNight(t, func(t *testing.T, o *nightOffice) {
				o.addPCs(3, homeSubnet, wakePolicy)
				for _, m := range o.pcs {
					m.Power.NoTimers = true
				}
				o.goHome(0)
				o.Work(func(u gridtest.Unit) gridtest.Result {
					result := test.result(u)
					result.Takes = 10 * time.Second
					return result
				})
				j := o.Submit(900, withDefaultLimit(0))
				o.until(10*time.Minute, "units fail", func() bool { return o.Started() > 60 || o.Started() > 20 && o.Running() == 0 })
				changeControl(o.Grid, j, func(c *record.Control) { c.Held = true })
				o.awaitAllAsleep(10 * time.Minute)
				before := o.total().ByPacket
				changeControl(o.Grid, j, func(c *record.Control) { c.Held = false })
				if time.Sleep(5 * time.Minute); o.total().ByPacket > before != test.wantWoken {
					t.Errorf("%d PCs were woken", o.total().ByPacket-before)
				}
			})
		})
	}
}

func TestNightWhyKnowsWhetherAPCCanBeWoken(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(1, homeSubnet, "wake: true\naway: {memory: 25%}")
		o.pcs[0].Power.IgnoresPackets, o.pcs[0].Power.NoTimers = true, true
		o.goHome(0)
		for memory, want := range map[uint64]bool{64 << 20: true, 4 << 30: false} {
			j := o.submit(1, time.Minute, func(m *manifest.Manifest) { m.Memory = memory })
			asSubmitter(o.Grid, j, func(c *gridclient.Client, job records.Job) error {
				all, err := waiting.Explanations(t.Context(), c.Conn, []records.Job{job})
				if err == nil && (all[0].Offline.WithWake != 1 || all[0].Offline.Wakeable() != want) {
					t.Errorf("with %d bytes: %+v", memory, all[0].Offline)
				}
				return err
			})
		}
	})
}

func TestNightOfflineReportsDoNotReplaceADownload(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(1, homeSubnet, "keep_awake: true")
		o.pcs[0].Owner.Types(false)
		j, dir := o.submit(2, time.Second), t.TempDir()
		o.awaitRuns(j, 10*time.Minute)
		j.Await(time.Minute)
		download := func() (index string, err error) {
			c, job := o.connect(o.User, j)
			defer c.Close()
			_, err = deliver.Run(t.Context(), deliver.Grid{Job: whole(c, job)}, deliver.Options{Dir: dir}, deliver.Hooks{})
			text, readErr := os.ReadFile(filepath.Join(dir, "units.json"))
			if readErr != nil {
				t.Fatal(readErr)
			}
			return string(text), err
		}
		before, err := download()
		if err != nil {
			t.Fatal(err)
		}
		o.awaitAllAsleep(20 * time.Minute)
		o.addStoringAgent()
		time.Sleep(time.Minute)
		if after, err := download(); after != before || jobs.KindOf(err) != jobs.Unavailable {
			t.Errorf("%v, and units.json is now %s", err, after)
		}
	})
}
