package gridtest_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/release/releasetest"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// untilAway is how long after its start an agent counts its owner as away.
const untilAway = 6 * time.Minute

// testGoodRelease upgrades an office during a job. One PC is off at first.
func testGoodRelease(t *testing.T, pcs, size int) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		o.RestartWithMetrics()
		late := o.addAwake(pcs)[0]
		o.wait(untilAway)
		late.Stop()
		j := o.submit(uint64(pcs*gridtest.Slots*6), 2*time.Minute)
		o.wait(time.Minute)
		before := o.packageDownloads()
		o.start(releasetest.New(size, newVersion, oldVersion))
		o.await(5*time.Minute, "a PC installs", func() bool { return o.reached() > 0 })
		if j.Done() {
			t.Fatal("the job has ended before the first upgrade")
		}
		took := o.awaitStatus(time.Hour, fmt.Sprintf(" %d current", pcs-1))

		late.Start()
		o.awaitStatus(20*time.Minute, "done ()")
		sent := o.packageDownloads() - before
		t.Logf("figure: %d PCs, two packages of %d KiB: the upgrade takes %.0f minutes, and the coordinator sends %d packages", pcs, size>>10, took.Minutes(), sent)
		if sent < 2 || sent > 3 { // The first upgrade needs the old package too.
			t.Errorf("the coordinator has sent %d packages", sent)
		}
		for m, system := range o.systems {
			if system.Installed() != newVersion {
				t.Errorf("%s has installed %q", m.IP, system.Installed())
			}
		}
		o.await(time.Hour, "the job ends", j.Done)
		j.Complete()
		truth := j.Truth()
		t.Logf("figure: %.1f %% of the job's CPU time is repeated", 100*truth.Rest.Seconds()/truth.Useful.Seconds())
		if truth.Rest > truth.Useful/20 { // A steward that restarts may lease a unit again.
			t.Errorf("restarts have cost %s beside %s of useful work", truth.Rest, truth.Useful)
		}
	})
}

func testBrokenRelease(t *testing.T, pcs, size int) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		o.addAwake(pcs)
		o.wait(untilAway)
		o.start(releasetest.New(size, brokenVersion, oldVersion))
		o.awaitStatus(20*time.Minute, "halted (the upgrade has failed on", "failed (rolled back to 1.0.0, because the new agent did not start")
		o.wait(15 * time.Minute)
		t.Logf("figure: a release that does not start reaches %d of %d PCs", o.reached(), pcs)
		if o.reached() > max(1, pcs*5/100) || len(o.On()) != pcs {
			t.Errorf("the release has reached %d PCs, and %d are on", o.reached(), len(o.On()))
		}
		for m, system := range o.systems {
			if installed := system.Installed(); m.Version != oldVersion || installed != "" && installed != brokenVersion+" "+oldVersion {
				t.Errorf("%s runs %s after installing %q", m.IP, m.Version, installed)
			}
		}
	})
}

func TestUpgradeDuringAJob(t *testing.T) {
	testenv.Slow(t)
	testGoodRelease(t, 6, 1<<20)
}

func TestUpgradeThatDoesNotStart(t *testing.T) {
	testenv.Slow(t)
	testBrokenRelease(t, 4, smallPackage)
}

func TestUpgradeOf100PCs(t *testing.T) {
	testenv.Nightly(t)
	testGoodRelease(t, 100, 4<<20)
}

func TestUpgradeThatDoesNotStartOn100PCs(t *testing.T) {
	testenv.Nightly(t)
	testBrokenRelease(t, 100, 4<<20)
}

func TestUpgradeRefusals(t *testing.T) {
	testenv.Slow(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pcs := o.addAwake(2)
		o.systems[pcs[1]].Pin(t)
		o.Add(peer.AlwaysOn).Start()
		o.awaitStatus(time.Minute, "none ()", "1 ready", "1 manual (no release key is pinned)", "1 manual (the agent was not installed from a deb")
		o.wait(untilAway)

		good := releasetest.New(smallPackage, newVersion, oldVersion)
		o.startSigned(good, good.Sign(t, releasetest.NewKey(t)))
		o.awaitStatus(time.Minute, "running ()", "1 refused (the release is signed by")

		altered := releasetest.New(smallPackage+1, newVersion, oldVersion)
		signed := altered.Sign(t)
		signed.Signatures = good.Sign(t, o.key).Signatures
		o.startSigned(altered, signed)
		o.awaitStatus(time.Minute, "release.json was changed after it was signed")

		o.start(releasetest.New(smallPackage, "0.9.9"))
		o.awaitStatus(time.Minute, "1 refused (version 0.9.9 is not newer than the installed version 1.0.0)")

		o.start(releasetest.New(smallPackage, newVersion))
		o.awaitStatus(time.Minute, "1 refused (the release has no package of the installed version 1.0.0")
		o.wait(5 * time.Minute)
		if o.reached() > 0 || packagesOn(pcs[0])+packagesOn(pcs[1]) > 0 {
			t.Error("a refused release was downloaded or installed")
		}

		// The second upgrade needs no old package, because the updater keeps one. A key that is pinned late takes effect.
		o.start(good)
		o.awaitStatus(10*time.Minute, "done ()", "1 current")
		o.systems[pcs[1]].Pin(t, o.key)
		o.awaitStatus(10*time.Minute, "done ()", "2 current")
		o.start(releasetest.New(smallPackage, "1.1.0"))
		o.awaitStatus(20*time.Minute, "done ()", "2 current")
		if packagesOn(pcs[0]) != 1 || packagesOn(o.Coordinator) != 1 {
			t.Error("the packages of earlier releases are still stored")
		}
	})
}

func TestUpgradePassesAHeldPC(t *testing.T) {
	testenv.Slow(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		held := o.systems[o.addAwake(3)[0]]
		held.SetObstacle("held", nil)
		r := releasetest.New(smallPackage, newVersion, oldVersion)
		r.Expires = time.Now().Add(30 * time.Minute)
		o.start(r)
		o.awaitStatus(20*time.Minute, "running ()", "2 current ()", "1 waiting (held)")
		o.awaitStatus(30*time.Minute, "running ()", "2 current ()", "1 refused (the release's signature expired")
		r.Expires = time.Now().Add(time.Hour)
		o.start(r)
		if o.awaitStatus(time.Minute, "1 waiting (held)"); held.Installed() != "" {
			t.Fatal("the held PC has installed the release")
		}
		held.SetObstacle("", nil)
		o.awaitStatus(10*time.Minute, "done ()", "3 current ()")
	})
}

func TestUpgradeIsForOperators(t *testing.T) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pc := o.addAwake(1)[0]
		r := releasetest.New(smallPackage, newVersion)
		o.start(r)
		if _, err := gridv1.NewUpgradesClient(o.coordinator(o.User).Conn).Cancel(o.ctx, &gridv1.UpgradeRequest{}); jobs.KindOf(err) != jobs.Denied {
			t.Errorf("a submitter cancels: %v", err)
		}
		conn, err := o.operator.Conn(pc)
		o.must(err)
		data := []byte("not in any release")
		j := o.submit(1, time.Hour)
		for name, c := range map[string]struct {
			to   blobs.Peer
			job  jobs.JobID
			want jobs.ErrorKind
		}{
			"a submitter's package":         {o.coordinator(o.User), peer.UpgradeJob(), jobs.Denied},
			"an operator's unknown package": {o.coordinator(o.operator), peer.UpgradeJob(), jobs.NotFound},
			"an operator's input":           {o.coordinator(o.operator), j.ID, jobs.Denied},
			"an operator's input on a PC":   {blobs.Peer{Conn: conn, ID: pc.Node().ID()}, j.ID, jobs.Denied},
		} {
			_, err := new(blobs.Client).Send(o.ctx, c.to, c.job, jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, bytes.NewReader(data))
			if jobs.KindOf(err) != c.want {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestUpgradeWaitsForAGoodMoment(t *testing.T) {
	testenv.Slow(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pcs := o.addAwake(5)
		pcs[0].Owner.Types(true)
		o.must(pcs[1].Agent().Harvest().Pause(time.Time{}))
		pcs[2].Owner.Sees(func(seen *agent.Observation) {
			seen.Power.None, seen.Power.Value.Battery, seen.Power.Value.Charge = false, true, 1
		})
		pcs[3].Owner.Sees(func(seen *agent.Observation) { seen.Metered.Value = true })
		pcs[4].Owner.Sees(func(seen *agent.Observation) { seen.Sessions.At = time.Time{} })
		o.wait(untilAway)
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.wait(40 * time.Minute)
		o.awaitStatus(0, "running ()", "5 waiting ()")
		if o.reached() > 0 || packagesOn(pcs[1])+packagesOn(pcs[3]) > 0 {
			t.Fatal("a PC has installed, or has downloaded while paused or on a metered network")
		}
		pcs[0].Owner.Types(false)
		o.must(pcs[1].Agent().Harvest().Resume())
		for _, m := range pcs[2:] {
			m.Owner.Sees(nil)
		}
		o.awaitStatus(time.Hour, "done ()")
	})
}

func TestUpgradeYieldsToAReturningOwner(t *testing.T) {
	testenv.Slow(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pc := o.addAwake(1)[0]
		o.wait(untilAway + 5*time.Second) // The updater has just run.
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.awaitStatus(30*time.Second, "1 installing")
		pc.Owner.Types(true)
		o.wait(40 * time.Minute)
		if o.awaitStatus(0, "running ()", "1 waiting ()"); o.reached() > 0 {
			t.Fatal("the PC has installed in its owner's presence")
		}
		pc.Owner.Types(false)
		o.awaitStatus(10*time.Minute, "done ()")
	})
}

func TestUpgradeStopsLongUnitsOnlyAfterADay(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		m := o.Add(peer.AlwaysOn)
		o.install(m)
		m.Start()
		o.AwaitPool(1)
		const unitTime = 15 * time.Hour
		o.Work(func(u gridtest.Unit) gridtest.Result {
			result := gridtest.Takes(unitTime)(u)
			result.Saves = true
			return result
		})
		j := o.Submit(2*gridtest.Slots, func(m *manifest.Manifest) {
			m.Timeout, m.Expires, m.Checkpoint = unitTime+time.Hour, m.Created.Add(96*time.Hour), time.Hour
		})
		o.await(time.Minute, "the units start", func() bool { return o.Running() == gridtest.Slots })
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		if took := o.await(26*time.Hour, "the machine installs", func() bool { return o.reached() > 0 }); took < 24*time.Hour {
			t.Errorf("it has installed after %s", took)
		}
		o.awaitStatus(10*time.Minute, "done ()")
		o.await(5*time.Minute, "the units resume", func() bool { return o.Running() == gridtest.Slots })
		for _, run := range o.InHand(m) {
			if runs := j.Runs(run.Number); len(runs) != 2 || runs[0].Reached-run.From > 2*time.Minute {
				t.Errorf("unit %d has lost work: %+v", run.Number, runs)
			}
		}
	})
}

func TestUpgradePauseResumeAndCancel(t *testing.T) {
	testenv.Slow(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pcs := o.addAwake(3)
		o.start(releasetest.New(smallPackage, brokenVersion, oldVersion))
		_, err := o.client().Pause(o.ctx, &gridv1.UpgradeRequest{})
		o.must(err)
		o.Coordinator.Stop()
		o.Coordinator.Start()
		o.wait(2 * untilAway)
		if o.awaitStatus(time.Minute, "paused ()", "3 waiting"); o.reached() > 0 {
			t.Fatal("a paused release was installed")
		}
		for failed := 1; failed <= 2; failed++ {
			_, err = o.client().Resume(o.ctx, &gridv1.UpgradeRequest{})
			o.must(err)
			o.awaitStatus(20*time.Minute, "halted (the upgrade has failed on 1 machine)", fmt.Sprintf("%d failed", failed))
			o.Coordinator.Stop()
			o.Coordinator.Start()
			if o.wait(10 * time.Minute); o.reached() != failed {
				t.Fatalf("the release has reached %d PCs", o.reached())
			}
		}
		_, err = o.client().Cancel(o.ctx, &gridv1.UpgradeRequest{})
		o.must(err)
		o.await(time.Minute, "the packages are deleted", func() bool {
			return packagesOn(pcs[0])+packagesOn(pcs[1])+packagesOn(pcs[2])+packagesOn(o.Coordinator) == 0
		})
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.awaitStatus(30*time.Minute, "done ()", "3 current")
	})
}

func TestUpgradeHaltsWhileAMachineIsSilent(t *testing.T) {
	testenv.Slow(t)
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		o.addAwake(3)
		var first *gridtest.Machine
		o.beforeStart = func(m *gridtest.Machine) {
			if first == nil {
				first = m
				o.Net.Unplug(m.IP, true)
			}
		}
		o.wait(untilAway)
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.awaitStatus(40*time.Minute, "halted (1 machine did not report within 30 minutes")
		if o.reached() != 1 || o.systems[first].Version() != oldVersion {
			t.Fatalf("%d PCs were reached, and the one without a network has %s", o.reached(), o.systems[first].Version())
		}
		o.Net.Unplug(first.IP, false)
		o.awaitStatus(20*time.Minute, "halted (the upgrade has failed", "did not start and reach the coordinator")
	})
}

func TestUpgradeRollsBackAFailedSelfTest(t *testing.T) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		noSandbox := func() error { return errors.New("no sandbox") }
		m := o.Add(peer.AlwaysOn)
		o.install(m)
		m.Native = func() error { return nil }
		m.Start()
		o.AwaitPool(1)
		o.beforeStart = func(m *gridtest.Machine) { m.Native = noSandbox }
		j := o.submit(200, time.Minute)
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.await(10*time.Minute, "the new agent starts", func() bool { return m.On() && m.Version == newVersion })
		started := o.Started()
		o.await(10*time.Minute, "the new agent is stopped", func() bool { return !m.On() })
		if o.Started() != started || j.Done() {
			t.Error("the new agent has started units on probation")
		}
		o.awaitStatus(10*time.Minute, "halted", "rolled back to 1.0.0, because the new agent is not healthy", "now fail: sandbox")

		// The old agent now fails the test too, so the new one is no worse.
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.awaitStatus(10*time.Minute, "done ()")
	})
}

func TestUpgradeGetsPastAPeerThatServesNothing(t *testing.T) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pcs := o.addAwake(3)
		pcs[0].Owner.Types(true)
		for _, m := range pcs[1:] {
			m.Stop()
		}
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.await(time.Minute, "the first PC has the packages", func() bool { return packagesOn(pcs[0]) == 2 })
		o.Partition(pcs[:1], pcs[1:])
		for _, m := range pcs[1:] {
			m.Start()
		}
		o.awaitStatus(30*time.Minute, "2 current")
	})
}

func TestUpgradeHaltsAfterARestore(t *testing.T) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pcs := o.addAwake(3)
		for _, m := range pcs {
			m.Owner.Types(true)
		}
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.awaitStatus(5*time.Minute, "3 waiting ()")
		o.Coordinator.Stop()
		restore := o.Coordinator.Snapshot()
		o.Coordinator.Start()
		o.AwaitPool(3)
		_, err := o.client().Cancel(o.ctx, &gridv1.UpgradeRequest{})
		o.must(err)
		o.Coordinator.Stop()
		restore()
		o.Coordinator.Start()
		for _, m := range pcs {
			m.Owner.Types(false)
		}
		o.wait(20 * time.Minute)
		if o.awaitStatus(0, "halted (the coordinator was restored"); o.reached() > 0 {
			t.Error("a cancelled release was installed")
		}
	})
}

// The PCs would sleep between their turn and the updater's next run.
func TestUpgradeKeepsAPCAwake(t *testing.T) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		pc := o.addPC(peer.Office, homeSubnet, "", func(m *gridtest.Machine) {
			m.Power.SleepAfter = 5*time.Minute + 20*time.Second
			o.install(m)
		})
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.wait(updaterEvery + 2*time.Second)
		pc.Owner.Types(false)
		o.await(10*time.Minute, "the PC installs or sleeps", func() bool { return o.reached() > 0 || pc.Power.Asleep() })
		if pc.Power.Asleep() || !o.systems[pc].Awake() {
			t.Fatal("the PC sleeps, or the updater does not prevent that")
		}
		o.awaitStatus(5*time.Minute, "done ()")
		o.await(10*time.Minute, "the PC sleeps", pc.Power.Asleep)
	})
}

func TestUpgradedPCThatTheGridHadWokenSleepsAgain(t *testing.T) {
	runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
		o.addStoringAgent()
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy, func(m *gridtest.Machine) {
			m.Power.AsksOnce = true
			o.install(m)
		})
		o.goHome(0)
		o.start(releasetest.New(smallPackage, newVersion, oldVersion))
		o.beforeStart = func(m *gridtest.Machine) { m.Power.SleepAfter = 24 * time.Hour } // Only the grid can put it to sleep now.
		j := o.submit(6, time.Minute)
		o.awaitStatus(30*time.Minute, "done ()")
		o.await(30*time.Minute, "the PC sleeps after the job", func() bool { return j.Done() && pc.Power.Asleep() })
	})
}

func TestUpgradeStartedAgainKeepsItsFirstStage(t *testing.T) {
	testenv.Slow(t)
	for _, cancels := range []bool{false, true} {
		t.Run(fmt.Sprint("cancelled first: ", cancels), func(t *testing.T) {
			runUpgrade(t, func(t *testing.T, o *upgradeOffice) {
				o.addAwake(3)
				o.wait(untilAway)
				broken := releasetest.New(smallPackage, brokenVersion, oldVersion)
				o.start(broken)
				o.await(5*time.Minute, "the first agent is gone", func() bool { return len(o.On()) == 2 })
				if cancels {
					_, err := o.client().Cancel(o.ctx, &gridv1.UpgradeRequest{})
					o.must(err)
				}
				o.start(broken)
				o.awaitStatus(time.Minute, "1 installing", "2 waiting ()")
				o.wait(20 * time.Minute)
				o.awaitStatus(0, "halted (the upgrade has failed on 1 machine)", "1 failed (rolled back to 1.0.0")
				for m, system := range o.systems {
					if installed := system.Installed(); o.reached() != 1 || installed != "" && installed != brokenVersion+" "+oldVersion {
						t.Errorf("%d PCs were reached, and %s has installed %q", o.reached(), m.IP, installed)
					}
				}
			})
		})
	}
}
