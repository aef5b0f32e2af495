package gridtest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
)

// These benchmarks play an office of 24 PCs that sleep 15 minutes after the last input. The owners leave over 90 minutes. The
// large job has 240 units of 20 minutes, and so needs 100 minutes of the whole pool.
const (
	officePCs  = 24
	nightUnits = 240
	nightUnit  = 20 * time.Minute
	leaving    = 90 * time.Minute
)

func runNightFigures(t *testing.T, f func(*testing.T, *nightOffice)) {
	t.Helper()
	needFigures(t)
	runNight(t, f)
}

// evening waits until 19:30, if the first owner leaves now at 17:00.
func (o *nightOffice) evening() {
	began := time.Now()
	o.goHome(leaving)
	time.Sleep(time.Until(began.Add(150 * time.Minute)))
	o.awaitAllAsleep(2 * time.Minute)
}

// timeUntilBusy returns how long it takes until nine tenths of some PCs' cores work.
func (o *nightOffice) timeUntilBusy(pcs []*gridtest.Machine) time.Duration {
	return o.until(4*time.Hour, "the PCs work", func() bool { return 10*len(o.InHand(pcs...)) >= 9*len(pcs)*gridtest.Slots })
}

// morning waits until 07:30, twelve hours after a submission, and reads the results.
func (o *nightOffice) morning(j *gridtest.Job, submitted time.Time, setUp string) {
	time.Sleep(time.Until(submitted.Add(12 * time.Hour)))
	o.awaitAllAsleep(2 * time.Minute)
	before := o.total().ByPacket
	took := timeToRead(j)
	o.awaitAllAsleep(10 * time.Minute)
	woken := o.total().ByPacket - before
	o.T.Logf("figure: results at 07:30 %s: complete after %s; %d PCs woken; %d finished units ran again", setUp, took.Round(time.Second), woken, repeatedUnits(j))
}

// repeatedUnits counts the runs that started after their unit had finished.
func repeatedUnits(j *gridtest.Job) (repeated int) {
	for unit := range j.Manifest.Units {
		for _, run := range j.Runs(unit) {
			if run.Started.After(j.Ran(unit)[0].Ended) {
				repeated++
			}
		}
	}
	return repeated
}

// timeWithoutSleep returns how long a job takes on PCs that never sleep.
func timeWithoutSleep(t *testing.T, pcs int, units uint64) (neverAsleep time.Duration) {
	t.Helper()
	needFigures(t)
	synctest.Test(t, func(t *testing.T) {
		o := &nightOffice{Grid: gridtest.New(t)}
		o.OwnersAway = true
		for range pcs {
			o.Add(peer.Office).Start()
		}
		o.AwaitPool(pcs)
		neverAsleep = o.awaitRuns(o.submit(units, nightUnit), 4*time.Hour)
	})
	return neverAsleep
}

// A third of 12 PCs sleep unannounced, a third are busy after each resume, and a third ask for sleep only once. A short job keeps
// them awake beyond their sleep timeout in the evening, and a job of two hours follows at 19:30.
func TestOfficeNightRealSystems(t *testing.T) {
	const pcs, units, night = 12, 6 * 12 * gridtest.Slots, 12 * time.Hour
	neverAsleep := timeWithoutSleep(t, pcs, units)
	for _, setUp := range []string{"with a storing agent", "without a storing agent"} {
		t.Run(setUp, func(t *testing.T) {
			runNightFigures(t, func(t *testing.T, o *nightOffice) {
				if setUp == "with a storing agent" {
					o.addStoringAgent()
				}
				for range pcs / 3 {
					o.addPC(peer.Office, homeSubnet, wakePolicy, unannounced)
					o.addPC(peer.Office, homeSubnet, wakePolicy, busyAfterResume(3*time.Minute))
					o.addPC(peer.Office, homeSubnet, wakePolicy, asksOnce)
				}
				o.AwaitPool(len(o.Agents))
				early := o.submit(pcs*gridtest.Slots, nightUnit)
				for _, m := range o.pcs {
					m.Owner.Types(false)
				}
				time.Sleep(150 * time.Minute)
				o.awaitAllAsleep(10 * time.Minute)
				idle := make(chan float64, 1)
				go func() { idle <- o.idleShare(night) }()
				j := o.submit(units, nightUnit)
				done, share := o.awaitRuns(j, 4*time.Hour), <-idle
				o.awaitAllAsleep(10 * time.Minute)
				early.Complete()
				j.Complete()
				repeated, underWork := repeatedUnits(early)+repeatedUnits(j), o.total().SleepsUnderWork
				t.Logf("figure: real systems %s: done in %.3f times the %s of a pool that never sleeps; %d finished units ran again; "+
					"%d sleeps under other work; awake without work for %.1f %% of the night",
					setUp, done.Seconds()/neverAsleep.Seconds(), neverAsleep, repeated, underWork, 100*share)
				if repeated+underWork > 0 || done > neverAsleep*115/100 || share > 0.04 {
					t.Error("the targets are 1.15 times, no repeated unit, no sleep under other work, and 4 %")
				}
			})
		})
	}
}

// idleShare measures the share of a period in which PCs are awake, and run neither a unit nor another program.
func (o *nightOffice) idleShare(period time.Duration) float64 {
	idle, samples := 0, 0
	for end := time.Now().Add(period); time.Now().Before(end) && o.T.Context().Err() == nil; time.Sleep(time.Second) {
		for _, m := range o.pcs {
			if samples++; !m.Power.Asleep() && !m.Power.Busy() && len(o.InHand(m)) == 0 {
				idle++
			}
		}
	}
	return float64(idle) / float64(samples)
}

func TestOfficeNightOneSubnet(t *testing.T) {
	neverAsleep := timeWithoutSleep(t, officePCs, nightUnits)
	for _, setUp := range []string{"with a storing agent", "without a storing agent"} {
		t.Run(setUp, func(t *testing.T) {
			runNightFigures(t, func(t *testing.T, o *nightOffice) {
				if setUp == "with a storing agent" {
					o.addStoringAgent()
				}
				o.addPCs(officePCs, homeSubnet, wakePolicy)
				o.evening()
				submitted, j := time.Now(), o.submit(nightUnits, nightUnit)
				busy := o.timeUntilBusy(o.pcs)
				done := busy + o.awaitRuns(j, 4*time.Hour)
				t.Logf("figure: a job at 19:30 %s: 90 %% of the cores work after %s; done in %.3f times the %s of a pool that never sleeps",
					setUp, busy, done.Seconds()/neverAsleep.Seconds(), neverAsleep)
				o.morning(j, submitted, setUp)
			})
		})
	}
}

func TestOfficeNightLongUnits(t *testing.T) {
	for _, setUp := range []string{"with a storing agent", "without a storing agent"} {
		for _, units := range []uint64{officePCs * gridtest.Slots, nightUnits} {
			t.Run(fmt.Sprintf("%d units %s", units, setUp), func(t *testing.T) {
				runNightFigures(t, func(t *testing.T, o *nightOffice) {
					if setUp == "with a storing agent" {
						o.addStoringAgent()
					}
					o.addPCs(officePCs, homeSubnet, wakePolicy)
					o.evening()
					o.submit(units, 2*time.Hour)
					t.Logf("figure: %d units of two hours %s: 90 %% of the cores work after %s", units, setUp, o.timeUntilBusy(o.pcs))
				})
			})
		}
	}
}

// The coordinator is in none of the three subnets, so that it can wake no PC.
func TestOfficeNightThreeSubnets(t *testing.T) {
	runNightFigures(t, func(t *testing.T, o *nightOffice) {
		var answering []*gridtest.Machine
		for i := range officePCs {
			m := o.addPC(peer.Office, 4+i%3, wakePolicy, func(m *gridtest.Machine) { m.Power.IgnoresPackets = i%4 == 0 })
			if !m.Power.IgnoresPackets {
				answering = append(answering, m)
			}
		}
		o.evening()
		time.Sleep(time.Duration(o.Rand.Int64N(int64(10 * time.Minute))))
		o.awaitAllAsleep(2 * time.Minute)
		o.submit(nightUnits, nightUnit)
		t.Logf("figure: three routed subnets: 90 %% of the cores of the PCs that answer packets work after %s", o.timeUntilBusy(answering))
	})
}

func TestOfficeNightWithoutJobs(t *testing.T) {
	for name, subnets := range map[string]int{"one subnet": 1, "four PCs in each subnet": 6} {
		t.Run(name, func(t *testing.T) {
			runNightFigures(t, func(t *testing.T, o *nightOffice) {
				const night = 12 * time.Hour
				for subnet := range subnets {
					o.addPCs(officePCs/subnets, 4+subnet, wakePolicy)
				}
				o.evening()
				before := o.total().Asleep
				time.Sleep(night)
				t.Logf("figure: a night without jobs, %s: PCs sleep %.1f %% of the time", name, 100*(o.total().Asleep-before).Seconds()/(officePCs*night).Seconds())
			})
		})
	}
}

func TestOfficeNightSmallJob(t *testing.T) {
	runNightFigures(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(officePCs, homeSubnet, wakePolicy)
		o.evening()
		j := o.submit(5, 10*time.Second)
		took := o.awaitRuns(j, 5*time.Minute)
		o.awaitAllAsleep(10 * time.Minute)
		t.Logf("figure: five units of 10 s: done after %s; %d PCs woken", took, o.total().ByPacket)
	})
}
