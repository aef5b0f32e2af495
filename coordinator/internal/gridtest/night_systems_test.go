package gridtest_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// These tests give the PCs the faults of real operating systems.

func unannounced(m *gridtest.Machine) { m.Power.Unannounced = true }
func lateWarning(m *gridtest.Machine) { m.Power.Unannounced, m.Power.LateWarning = true, true }
func asksOnce(m *gridtest.Machine)    { m.Power.AsksOnce = true }
func noTimers(m *gridtest.Machine)    { m.Power.NoTimers = true }
func slowLink(m *gridtest.Machine)    { m.Power.LinkDelay = 55 * time.Second }

func busyAfterResume(d time.Duration) func(*gridtest.Machine) {
	return func(m *gridtest.Machine) { m.Power.BusyAfterResume = d }
}

// withAndWithoutServer runs a test with a store-only agent, and without one.
func withAndWithoutServer(t *testing.T, f func(*testing.T, *nightOffice)) {
	t.Helper()
	t.Parallel()
	t.Run("PCs only", func(t *testing.T) { runNight(t, f) })
	t.Run("store-only agent", func(t *testing.T) {
		runNight(t, func(t *testing.T, o *nightOffice) {
			o.addStoringAgent()
			f(t, o)
		})
	})
}

// The PCs' own power plan would need 15 minutes, so it is the agents that put them back to sleep.
func TestNightFaultySystemsWorkAndSleepAgain(t *testing.T) {
	testenv.Nightly(t)
	for name, fault := range map[string]func(*gridtest.Machine){
		"unannounced": unannounced, "late warning": lateWarning, "slow link": slowLink, "busy": busyAfterResume(100 * time.Second),
		"lost requests": func(m *gridtest.Machine) { m.Power.LostRequests = 2 },
	} {
		for cause, subnet := range map[string]int{"packet": homeSubnet, "timer": 4} {
			t.Run(name+"/"+cause, func(t *testing.T) {
				runNight(t, func(t *testing.T, o *nightOffice) {
					for range 3 {
						o.addPC(peer.Office, subnet, wakePolicy, fault, asksOnce, func(m *gridtest.Machine) { m.Power.NoTimers = cause == "packet" })
					}
					o.goHome(0)
					time.Sleep(6 * time.Minute)
					j := o.submit(6, 5*time.Minute)
					o.until(22*time.Minute, "a PC wakes", func() bool { return len(o.awake()) > 0 })
					o.awaitRuns(j, 13*time.Minute)
					o.awaitAllAsleep(8 * time.Minute)
					time.Sleep(time.Hour)
					o.awaitAllAsleep(5 * time.Minute)
					o.waitAndRead(j, 30*time.Minute)
					if r := o.total(); repeatedUnits(j) > 0 || r.SleepsUnderWork > 0 {
						t.Errorf("%d finished units ran again: %+v", repeatedUnits(j), r)
					}
				})
			})
		}
	}
}

// waitAndRead does what gridctl results --wait does.
func (o *nightOffice) waitAndRead(j *gridtest.Job, within time.Duration) {
	o.T.Helper()
	c, job := o.connect(o.User, j)
	defer c.Close()
	ctx, cancel := context.WithTimeout(o.T.Context(), within)
	defer cancel()
	if err := whole(c, job).Await(ctx); err != nil {
		o.T.Fatal(err)
	}
	j.Complete()
}

func TestNightResultsOnARoutedSubnet(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(6, 4, wakePolicy)
		o.goHome(0)
		j := o.submit(12, 3*time.Minute)
		o.awaitRuns(j, 25*time.Minute)
		o.awaitAllAsleep(5 * time.Minute)
		if _, err := j.Read(); err == nil || !strings.Contains(err.Error(), "asleep or off") || !strings.Contains(jobs.HintOf(err), "--wait") {
			t.Errorf("%v; hint: %s", err, jobs.HintOf(err))
		}
		o.waitAndRead(j, 12*time.Minute)
	})
}

func TestNightPermissionIsWithdrawnInAdvance(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		closed := fmt.Sprintf("{mon-sun: %02d:00-%02[1]d:30}", (time.Now().Hour()+12)%24)
		withdrawals := map[string]func(*gridtest.Machine) error{
			"nothing":     func(*gridtest.Machine) error { return nil },
			"pause":       func(m *gridtest.Machine) error { return m.Agent().Harvest().Pause(time.Time{}) },
			"long pause":  func(m *gridtest.Machine) error { return m.Agent().Harvest().Pause(time.Now().Add(72 * time.Hour)) },
			"wake: false": func(m *gridtest.Machine) error { return m.Owner.RewritePolicy("wake: false") },
			"hours":       func(m *gridtest.Machine) error { return m.Owner.RewritePolicy("wake: true\nhours: " + closed) },
			"shutdown":    func(m *gridtest.Machine) error { m.Stop(); return nil },
		}
		pcs := map[string]*gridtest.Machine{}
		for name := range withdrawals {
			pcs[name] = o.addPC(peer.Office, homeSubnet, wakePolicy, unannounced)
		}
		time.Sleep(3 * time.Minute)
		j := o.submit(40, 4*time.Minute)
		for name, withdraw := range withdrawals {
			if err := withdraw(pcs[name]); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		if !pcs["shutdown"].Power.FirstAlarm().IsZero() {
			t.Error("a stopped agent has left its timer set")
		}
		for _, m := range pcs {
			m.Owner.Types(false)
			m.Power.PressSleepButton()
		}
		if time.Sleep(5 * time.Minute); len(o.awake()) > 0 {
			t.Error("a PC woke before its owner counted as away")
		}
		o.awaitRuns(j, 90*time.Minute)
		for name, m := range pcs {
			if r := m.Power.Record(); r.Packets+r.ByTimer > 0 != (name == "nothing") {
				t.Errorf("%s: %+v", name, r)
			}
		}
	})
}

// The stewards were asleep when the owner pressed the button.
func TestNightDelayOutlastsAChangeOfStewards(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		for range 5 {
			o.addPC(peer.Office, homeSubnet, wakePolicy, noTimers, unannounced)
		}
		o.goHome(0)
		pc := o.addPC(peer.Office, homeSubnet, "wake: true\nidle: 20m", noTimers, unannounced)
		time.Sleep(6 * time.Minute)
		pc.Owner.Types(false)
		pc.Power.PressSleepButton()
		pressed := time.Now()
		o.awaitAllAsleep(2 * time.Minute)
		o.submit(100, 5*time.Minute)
		o.until(3*time.Minute, "the other PCs work", func() bool { return o.Running() >= 5*gridtest.Slots })
		if o.until(25*time.Minute, "the PC wakes", pc.On); time.Since(pressed) < 20*time.Minute {
			t.Errorf("it woke %s after its owner had put it to sleep", time.Since(pressed))
		}
	})
}

func TestNightLongMaintenanceAfterEveryResume(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(_ *testing.T, o *nightOffice) {
		o.addPC(peer.Office, homeSubnet, wakePolicy, noTimers, busyAfterResume(8*time.Minute))
		o.goHome(0)
		o.awaitRuns(o.submit(2, time.Minute), 90*time.Minute)
	})
}

func TestNightClockShowsASleep(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy)
		pc.Owner.Types(false)
		j := o.submit(1, 10*time.Minute)
		o.until(10*time.Minute, "the unit runs", func() bool { return o.Running() == 1 })
		time.Sleep(time.Minute)
		o.Coordinator.Cut()
		pc.Power.Skip(time.Hour) // Neither a timer nor a packet explains this resume, so it is the owner's.
		if time.Sleep(3 * time.Second); len(pc.Node().Members()) != 1 {
			t.Error("the PC still lists the members from before its sleep")
		}
		computed := pc.Computed()
		if time.Sleep(4 * time.Minute); pc.Computed() != computed || pc.Power.Inhibited() {
			t.Error("the PC works or is kept awake, although its owner may have woken it")
		}
		o.awaitRuns(j, 11*time.Minute)
		if len(j.Runs(0)) != 1 {
			t.Errorf("the unit started %d times", len(j.Runs(0)))
		}
	})
}

func TestNightOwnerCancelsAPendingSuspend(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy)
		o.goHome(0)
		o.until(70*time.Minute, "its timer wakes it", pc.Power.Inhibited)
		o.until(2*time.Minute, "the agent asks for sleep", func() bool { return !pc.Power.Inhibited() })
		pc.Owner.Types(true)
		if time.Sleep(time.Minute); pc.Power.Record().Requests > 0 {
			t.Error("the PC was suspended under its owner")
		}
	})
}

func TestNightRefusalExpires(t *testing.T) {
	testenv.Slow(t)
	withAndWithoutServer(t, func(t *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy, noTimers)
		o.goHome(0)
		pc.Power.RunOtherWork(45 * time.Minute)
		o.awaitRuns(o.submit(2, time.Minute), 80*time.Minute)
		if r := pc.Power.Record(); r.ByPacket != 2 || r.RequestsUnderWork > 0 {
			t.Errorf("%+v", r)
		}
	})
}

func TestNightKeptPCSleepsWhenItsDesktopWould(t *testing.T) {
	testenv.Slow(t)
	for _, policy := range []string{"keep_awake: true", wakePolicy} {
		for work, want := range map[time.Duration]time.Duration{time.Minute: sleepAfter, 20 * time.Minute: 25 * time.Minute} {
			t.Run(fmt.Sprint(policy, "/", work), func(t *testing.T) {
				runNight(t, func(t *testing.T, o *nightOffice) {
					pc := o.addPC(peer.Office, homeSubnet, policy, asksOnce)
					o.submit(1, work)
					pc.Owner.Types(false)
					if after := o.until(want+3*time.Minute, "the PC sleeps", pc.Power.Asleep); after < want-idleSlack {
						t.Errorf("it slept after %s", after)
					}
				})
			})
		}
	}
}

// idleSlack allows for the polling of the owner's input.
const idleSlack = 10 * time.Second

func TestNightKeptPCSendsItsResultsFirst(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		pc := o.addPC(peer.Office, homeSubnet, "keep_awake: true\naway: {network: 64KiB/s}")
		j := o.submit(2, 15*time.Minute)
		o.Work(func(u gridtest.Unit) gridtest.Result {
			result := gridtest.Takes(15 * time.Minute)(u)
			result.Outcome.Stdout = make([]byte, 4<<20)
			_, _ = rand.Read(result.Outcome.Stdout)
			return result
		})
		pc.Owner.Types(false)
		o.awaitRuns(j, 25*time.Minute)
		o.awaitAllAsleep(10 * time.Minute)
		if s := o.status(j); s.Accepted != 2 || s.Offline > 0 || o.Started() != 2 {
			t.Errorf("%d starts: %+v", o.Started(), s)
		}
	})
}

func TestNightBackupOutlastsTheJob(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy, asksOnce)
		o.goHome(0)
		o.awaitRuns(o.submit(1, 20*time.Minute), 25*time.Minute)
		pc.Power.RunOtherWork(time.Hour)
		if after := o.until(62*time.Minute, "the PC sleeps", pc.Power.Asleep); after < time.Hour || pc.Power.Inhibited() {
			t.Errorf("it slept after %s; lock held: %t", after, pc.Power.Inhibited())
		}
	})
}

func TestNightFrozenUnitsContinueOnTheirPC(t *testing.T) {
	testenv.Nightly(t)
	for _, byOwner := range []bool{false, true} {
		t.Run(fmt.Sprint("by its owner: ", byOwner), func(t *testing.T) {
			withAndWithoutServer(t, func(t *testing.T, o *nightOffice) {
				for range 4 {
					o.addPC(peer.Office, homeSubnet, wakePolicy, noTimers, func(m *gridtest.Machine) { m.Speed = 1.2 })
				}
				o.goHome(0)
				pc := o.addPC(peer.Office, homeSubnet, wakePolicy, noTimers)
				pc.Owner.Types(false)
				time.Sleep(14 * time.Minute)
				j := o.submit(2, time.Hour)
				if time.Sleep(20 * time.Minute); len(o.InHand(pc)) != 2 {
					t.Fatal("the units run elsewhere")
				}
				pc.Owner.Types(byOwner)
				time.Sleep(5 * time.Second)
				pc.Owner.Types(false)
				pc.Power.PressSleepButton()
				if o.awaitRuns(j, 58*time.Minute); o.Started() != 2 {
					t.Errorf("%d starts", o.Started())
				}
			})
		})
	}
}

func TestNightWorkContinuesWhenTheHoursOpen(t *testing.T) {
	testenv.Slow(t)
	withAndWithoutServer(t, func(_ *testing.T, o *nightOffice) {
		now := time.Now()
		opens := time.Date(now.Year(), now.Month(), now.Day(), now.Hour()+3, 0, 0, 0, now.Location())
		pc := o.addPC(peer.Office, homeSubnet, fmt.Sprintf("wake: true\nhours: {mon-sun: %02d:00-%02[1]d:30}", opens.Hour()), noTimers)
		o.AwaitPool(len(o.Agents))
		j := o.submit(2, time.Minute)
		o.goHome(0)
		if time.Sleep(time.Until(opens)); pc.Power.Record().ByPacket > 0 {
			o.T.Error("the PC was woken outside its hours")
		}
		o.awaitRuns(j, 3*time.Minute)
	})
}
