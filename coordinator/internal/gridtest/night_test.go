package gridtest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	wakePolicy = "wake: true"
	// sleepAfter is the office's sleep timeout.
	sleepAfter = 15 * time.Minute
	// The coordinator is in homeSubnet.
	homeSubnet = 1
)

// nightOffice is a grid of PCs that sleep.
type nightOffice struct {
	*gridtest.Grid
	pcs []*gridtest.Machine
}

func runNight(t *testing.T, f func(*testing.T, *nightOffice)) {
	t.Helper()
	gridtest.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { f(t, &nightOffice{Grid: gridtest.New(t)}) })
}

// addPC adds a PC whose owner is at work. change may adjust it before it starts.
func (o *nightOffice) addPC(class peer.Class, subnet int, policy string, change ...func(*gridtest.Machine)) *gridtest.Machine {
	m := o.Add(class)
	m.IP = fmt.Sprintf("10.0.%d.%d", subnet, 10+len(o.pcs))
	m.Owner, m.Power = &gridtest.Owner{Policy: policy}, &gridtest.Power{SleepAfter: sleepAfter}
	m.Owner.Types(true)
	for _, c := range change {
		c(m)
	}
	m.Start()
	o.pcs = append(o.pcs, m)
	return m
}

func (o *nightOffice) addPCs(count, subnet int, policy string) {
	for range count {
		o.addPC(peer.Office, subnet, policy)
	}
}

func (o *nightOffice) addStoringAgent() {
	m := o.Add(peer.AlwaysOn)
	m.IP, m.StoreOnly = fmt.Sprintf("10.0.%d.2", homeSubnet), true
	m.Start()
}

// goHome lets the owners leave one after another within a time, and waits until all PCs sleep.
func (o *nightOffice) goHome(within time.Duration) {
	o.T.Helper()
	o.AwaitPool(len(o.Agents))
	time.Sleep(2 * time.Minute) // The PCs learn of each other's timers.
	for i := range o.pcs {
		o.pcs[i*7%len(o.pcs)].Owner.Types(false)
		time.Sleep(within / time.Duration(len(o.pcs)))
	}
	for _, m := range o.pcs {
		m.Owner.Types(false)
	}
	o.awaitAllAsleep(sleepAfter + 5*time.Minute)
}

func (o *nightOffice) awake() (awake []*gridtest.Machine) {
	for _, m := range o.pcs {
		if m.On() {
			awake = append(awake, m)
		}
	}
	return awake
}

// until is Eventually for long waits.
func (o *nightOffice) until(within time.Duration, what string, ok func() bool) time.Duration {
	o.T.Helper()
	began := time.Now()
	for ; !ok(); time.Sleep(time.Second) {
		if time.Since(began) > within {
			o.T.Fatalf("not within %s: %s (%d PCs awake, %d units running)", within, what, len(o.awake()), o.Running())
		}
	}
	return time.Since(began)
}

// awaitAllAsleep fails if PCs are awake for longer than within. It also waits until the coordinator has noticed that they sleep.
func (o *nightOffice) awaitAllAsleep(within time.Duration) {
	o.T.Helper()
	o.until(within+gridtest.DetectionTime(len(o.pcs)), "the coordinator notices that all PCs sleep", func() bool {
		o.T.Helper()
		within -= o.until(within, "all PCs sleep", func() bool { return len(o.awake()) == 0 })
		return !o.Coordinator.On() || o.Coordinator.Eligible() == len(o.Agents)-len(o.pcs)
	})
}

func (o *nightOffice) submit(units uint64, each time.Duration, change ...func(*manifest.Manifest)) *gridtest.Job {
	o.Work(gridtest.Takes(each))
	return o.Submit(units, slices.Insert(change, 0, defaultSettings)...)
}

// awaitRuns waits until every unit has run, whichever PCs are awake then.
func (o *nightOffice) awaitRuns(j *gridtest.Job, within time.Duration) time.Duration {
	o.T.Helper()
	next := uint64(0)
	return o.until(within, "every unit has run", func() bool {
		for next < j.Manifest.Units && len(j.Ran(next)) > 0 {
			next++
		}
		return next == j.Manifest.Units
	})
}

func (o *nightOffice) total() (sum gridtest.SleepRecord) {
	for _, m := range o.pcs {
		r := m.Power.Record()
		sum.Asleep, sum.Packets = sum.Asleep+r.Asleep, sum.Packets+r.Packets
		sum.RequestsUnderWork, sum.SleepsUnderWork = sum.RequestsUnderWork+r.RequestsUnderWork, sum.SleepsUnderWork+r.SleepsUnderWork
		sum.ByPacket, sum.ByTimer = sum.ByPacket+r.ByPacket, sum.ByTimer+r.ByTimer
	}
	return sum
}

// connect returns a user's client, which the caller must close, and the job as that client finds it.
func (o *nightOffice) connect(user *gridtest.User, j *gridtest.Job) (*gridclient.Client, records.Job) {
	o.T.Helper()
	c, err := user.Connect()
	if err != nil {
		o.T.Fatal(err)
	}
	job, err := c.Jobs.FindJob(o.T.Context(), j.ID.String())
	if err != nil {
		o.T.Fatal(errors.Join(err, c.Close()))
	}
	return c, job
}

// status returns what gridctl status shows.
func (o *nightOffice) status(j *gridtest.Job) progress.Status {
	o.T.Helper()
	c, job := o.connect(o.User, j)
	defer c.Close()
	return c.Progress.Status(o.T.Context(), job)
}

// timeToRead reads and checks all results.
func timeToRead(j *gridtest.Job) time.Duration {
	began := time.Now()
	j.Complete()
	return time.Since(began)
}

func TestNightJobWakesTheOfficeAndLetsItSleep(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(6, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(24, 3*time.Minute)
		o.until(3*time.Minute, "all cores work", func() bool { return o.Running() == 6*gridtest.Slots })
		o.awaitRuns(j, 8*time.Minute)
		o.awaitAllAsleep(4 * time.Minute)

		started, packets := o.Started(), o.total().Packets
		time.Sleep(70 * time.Minute) // Each PC wakes alone, and is the job's only steward for a moment.
		o.awaitAllAsleep(2 * time.Minute)
		if s := o.status(j); s.State != progress.StateDone || s.Accepted != 24 || s.Offline != 24 || s.Over() {
			t.Errorf("status while all PCs sleep: %+v", s)
		}
		if r := o.total(); r.ByTimer < 6 || r.Packets != packets {
			t.Errorf("want timer wakes only, but %d packets came after the job: %+v", r.Packets-packets, r)
		}
		if took := timeToRead(j); took > 2*time.Minute {
			t.Errorf("reading took %s", took)
		}
		if more := o.Started() - started; more > 0 {
			t.Errorf("%d finished units ran again", more)
		}
		o.awaitAllAsleep(4 * time.Minute)
	})
}

func TestNightWithoutCoordinator(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(4, homeSubnet, wakePolicy)
		o.addPCs(3, 4, wakePolicy)
		o.goHome(0)
		j := o.submit(140, 2*time.Minute)
		o.until(time.Minute, "a unit runs", func() bool { return o.Running() > 0 })
		o.Coordinator.Cut()
		o.until(30*time.Minute, "both subnets work", func() bool { return o.Running() == 7*gridtest.Slots })
		o.awaitRuns(j, 30*time.Minute)
		o.awaitAllAsleep(5 * time.Minute)
		started := o.Started()
		time.Sleep(70 * time.Minute)
		if more := o.Started() - started; more > 0 {
			t.Errorf("%d finished units ran again", more)
		}
		o.Coordinator.Start()
		for _, m := range o.pcs {
			m.Owner.Types(true)
		}
		o.AwaitPool(7)
		o.until(time.Minute, "all are back", func() bool { return len(o.awake()) == 7 && j.Done() })
		j.Complete()
	})
}

func TestNightSmallJobWakesFewPCs(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(10, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(5, 10*time.Second)
		o.awaitRuns(j, 2*time.Minute)
		j.Await(time.Minute)
		j.Complete()
		o.awaitAllAsleep(5 * time.Minute)
		if woken := o.total().ByPacket; woken == 0 || woken > 6 {
			t.Errorf("%d PCs were woken", woken)
		}
	})
}

func TestNightLeavesOthersAsleep(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		hour := time.Now().Hour() // The bubble's clock starts at a whole hour.
		untouchable := map[string]*gridtest.Machine{
			"laptop":        o.addPC(peer.Laptop, homeSubnet, wakePolicy),
			"without wake":  o.addPC(peer.Office, homeSubnet, "keep_awake: true"),
			"paused":        o.addPC(peer.Office, homeSubnet, wakePolicy),
			"shut down":     o.addPC(peer.Office, homeSubnet, wakePolicy),
			"outside hours": o.addPC(peer.Office, homeSubnet, fmt.Sprintf("wake: true\nhours: {mon-sun: %02d:00-%02[1]d:30}", (hour+12)%24)),
			"with a battery": o.addPC(peer.Office, homeSubnet, wakePolicy, func(m *gridtest.Machine) {
				m.Owner.Sees(func(seen *agent.Observation) { seen.Power.None, seen.Power.Value.Charge = false, 1 })
			}),
		}
		worker := o.addPC(peer.Office, homeSubnet, wakePolicy)
		if err := untouchable["paused"].Agent().Harvest().Pause(time.Time{}); err != nil {
			t.Fatal(err)
		}
		o.goHome(0)
		off := untouchable["shut down"] // Its owner comes back once more, and switches it off.
		off.Owner.Types(true)
		o.until(time.Minute, "the owner is back", off.On)
		time.Sleep(10 * time.Second)
		off.Stop()

		j := o.submit(40, 4*time.Minute)
		o.awaitRuns(j, 90*time.Minute)
		if j.RanOn(worker) != 40 {
			t.Errorf("the only PC that may be woken ran %d units", j.RanOn(worker))
		}
		for name, m := range untouchable {
			if r := m.Power.Record(); r.Packets+r.ByTimer > 0 {
				t.Errorf("%s: %+v", name, r)
			}
		}
	})
}

// Without wake, the results are out of reach until the owners return. The first to return must not cause any repetition.
func TestNightMorningWithoutWake(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(6, homeSubnet, "keep_awake: true")
		early := o.addPC(peer.Office, homeSubnet, "") // It sleeps through the job.
		o.AwaitPool(7)
		early.Owner.Types(false)
		o.until(20*time.Minute, "the first PC sleeps", early.Power.Asleep)
		j := o.submit(24, 6*time.Minute)
		for _, m := range o.pcs {
			m.Owner.Types(false)
		}
		o.awaitRuns(j, 25*time.Minute)
		o.awaitAllAsleep(10 * time.Minute)
		started := o.Started()

		early.Owner.Types(true)
		time.Sleep(time.Minute)
		early.Owner.Types(false) // Its owner goes to a meeting, so it offers its cores.
		for range 10 {
			time.Sleep(time.Minute)
			if s := o.status(j); s.Accepted != 24 || s.Over() || s.Waiting == "" {
				t.Fatalf("status with one PC on: %+v", s)
			}
		}
		o.checkOfflineReports(j)
		if _, err := j.Read(); !early.On() || o.Started() != started {
			t.Fatalf("on: %t; %d finished units ran again; %v", early.On(), o.Started()-started, err)
		}
		for _, m := range o.pcs {
			m.Owner.Types(true)
		}
		o.until(2*time.Minute, "the job is over", func() bool { s := o.status(j); return s.Over() && s.Offline == 0 })
		o.AwaitPool(7) // A steward may be back before the holders of the results.
		j.Complete()
		j.Each(1, 1)
	})
}

func TestNightFrozenUnitSurvivesSleep(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(1, 30*time.Minute)
		o.until(time.Minute, "the unit runs", func() bool { return o.Running() == 1 })
		time.Sleep(20 * time.Minute)
		pc.Power.PressSleepButton() // The cleaner presses the button.
		o.awaitAllAsleep(time.Minute)
		o.awaitRuns(j, 80*time.Minute)
		if runs := j.Runs(0); len(runs) != 1 {
			t.Errorf("the unit started %d times", len(runs))
		}
		o.awaitAllAsleep(5 * time.Minute)
		j.Complete()
	})
}

func TestNightPCStaysAsleepAfterItsOwnerSuspendsIt(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy)
		o.AwaitPool(2)
		j := o.submit(2, time.Minute)
		pc.Owner.Types(false)
		pc.Power.PressSleepButton()
		o.awaitAllAsleep(time.Minute)
		if after := o.until(20*time.Minute, "it wakes", pc.On); after < 4*time.Minute {
			t.Errorf("it woke %s after its owner had put it to sleep", after)
		}
		o.awaitRuns(j, 2*time.Minute)
	})
}

// A reader who waits, and the web UI, wake the PCs too. Another submitter can neither wake them nor see the progress.
func TestNightReaders(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(2, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(4, 10*time.Second)
		o.awaitRuns(j, 2*time.Minute)
		o.awaitAllAsleep(5 * time.Minute)

		conn, err := o.NewUser(peer.Submitter, "bob").Conn(o.Coordinator)
		if err != nil {
			t.Fatal(err)
		}
		_, wakeErr := gridv1.NewNightClient(conn).WakeForJob(t.Context(), &gridv1.WakeForJobRequest{Job: j.ID[:]})
		_, progressErr := gridv1.NewNightClient(conn).Progress(t.Context(), &gridv1.SummaryRequest{Shard: &gridv1.Scope{Job: j.ID[:]}})
		if jobs.KindOf(wakeErr) != jobs.Denied || jobs.KindOf(progressErr) != jobs.Denied {
			t.Errorf("another submitter: %v; %v", wakeErr, progressErr)
		}

		for name, open := range map[string]func() (*gridclient.Client, error){
			"wait": o.User.Connect, "web UI": func() (*gridclient.Client, error) { return gridclient.ForNode(o.Coordinator.Node()) },
		} {
			o.awaitAllAsleep(5 * time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			c, err := open()
			if err != nil {
				t.Fatal(err)
			}
			job, err := c.Jobs.FindJob(ctx, j.ID.String())
			if err == nil && name == "wait" {
				err = whole(c, job).Await(ctx)
			} else if err == nil {
				err = whole(c, job).Pull(ctx)
			}
			if err = errors.Join(err, c.Close()); err != nil || len(o.awake()) == 0 {
				t.Errorf("%s: %d PCs are awake: %v", name, len(o.awake()), err)
			}
			cancel()
		}
	})
}

func TestNightOwnerTakesOverAWokenPC(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		pc := o.addPC(peer.Office, homeSubnet, wakePolicy)
		o.goHome(0)
		o.until(70*time.Minute, "its timer wakes it", pc.On)
		time.Sleep(10 * time.Second)
		pc.Owner.Types(true)
		time.Sleep(10 * time.Second)
		pc.Owner.Types(false)
		if slept := o.until(2*sleepAfter, "it sleeps", pc.Power.Asleep); slept < sleepAfter-time.Minute {
			t.Errorf("the PC slept %s after its owner's input", slept)
		}
	})
}

func TestNightPCsThatIgnorePackets(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		for range 3 {
			o.addPC(peer.Office, homeSubnet, wakePolicy, func(m *gridtest.Machine) { m.Speed, m.Power.IgnoresPackets, m.Power.NoTimers = 2, true, true })
		}
		wireless := o.addPC(peer.Office, homeSubnet, wakePolicy, func(m *gridtest.Machine) { m.Power.Wireless = true })
		o.addPC(peer.Office, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(60, 4*time.Minute)
		o.until(3*time.Minute, "a slower PC works instead", func() bool { return o.Running() > 0 })
		o.awaitRuns(j, 2*time.Hour)
		if j.RanOn(wireless) == 0 || wireless.Power.Record().Packets > 0 {
			t.Errorf("the PC on Wi-Fi ran %d units: %+v", j.RanOn(wireless), wireless.Power.Record())
		}
		if packets := o.pcs[0].Power.Record().Packets; packets == 0 || packets > 60 {
			t.Errorf("a PC that never answers got %d packets", packets)
		}
		operator := o.NewUser(peer.Operator, "it")
		conn, err := operator.Conn(o.Coordinator)
		if err != nil {
			t.Fatal(err)
		}
		inventory, err := gridv1.NewInventoryClient(conn).List(t.Context(), &gridv1.InventoryRequest{})
		unanswering := slices.DeleteFunc(inventory.GetMachines(), func(m *gridv1.EnrolledMachine) bool { return m.GetEntry().GetUnansweredWakes() < 3 })
		if err != nil || len(unanswering) != 3 {
			t.Errorf("the operator is told of %d PCs that do not answer: %v", len(unanswering), err)
		}
	})
}

func TestNightForwardedSubnet(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.RoutersForward = true
		o.Coordinator.Stop()
		if err := os.WriteFile(filepath.Join(o.Coordinator.State, "coordinator.yaml"), []byte("wake_subnets: [10.0.4.0/24]"), 0o600); err != nil {
			t.Fatal(err)
		}
		o.Coordinator.Start()
		listed, other := o.addPC(peer.Office, 4, wakePolicy, noTimers), o.addPC(peer.Office, 5, wakePolicy, noTimers)
		o.goHome(0)
		j := o.submit(6, 2*time.Minute)
		o.awaitRuns(j, 8*time.Minute)
		if j.RanOn(listed) != 6 || other.Power.Record().Packets > 0 {
			t.Errorf("the listed subnet ran %d units, and the other got %d packets", j.RanOn(listed), other.Power.Record().Packets)
		}
	})
}

// A job that no PC can run must not keep the office awake.
func TestNightStuckJob(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		o.addPCs(4, homeSubnet, "wake: true\nrefuse: {jobs: [job]}")
		o.goHome(0)
		o.submit(100, time.Minute)
		before := o.total().Asleep
		time.Sleep(3 * time.Hour)
		r := o.total()
		if share := float64(r.Asleep-before) / float64(4*3*time.Hour); r.ByPacket > 4 || share < 0.95 {
			t.Errorf("asleep for %.3f of the time: %+v", share, r)
		}
	})
}

// checkOfflineReports checks a job whose reports are on PCs that cannot be woken.
func (o *nightOffice) checkOfflineReports(j *gridtest.Job) {
	o.T.Helper()
	for user, named := range map[*gridtest.User]bool{o.User: false, o.NewUser(peer.Operator, "it"): true} {
		c, job := o.connect(user, j)
		if _, err := whole(c, job).Retry(o.T.Context(), userjob.Limits{}); !named && jobs.KindOf(err) != jobs.Unavailable {
			o.T.Errorf("a retry that cannot see which units failed: %v", err)
		}
		if keepers := c.Progress.OfflineKeepers(o.T.Context(), job); (len(keepers) > 0) != named {
			o.T.Errorf("operator: %t; keepers: %v", named, keepers)
		}
		if err := c.Close(); err != nil {
			o.T.Fatal(err)
		}
	}
}
