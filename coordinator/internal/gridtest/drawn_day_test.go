package gridtest_test

import (
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/testenv"
)

// TestDrawnDay simulates a day and a night of long units, without shortening any time. CHAOS_SEED draws the office, its jobs and
// its outages. The results must be right, the waste bounded, the CPU time booked exactly, and no unit may wait beside a free slot.
//
// TestChaos has the faults after which exact accounts are impossible, such as power cuts and lost disks.
func TestDrawnDay(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	synctest.Test(t, func(t *testing.T) {
		d := &drawnDay{workplace: newWorkplace(t, uint64(setting(t, "CHAOS_SEED", firstSeed)), 1)}
		d.drawOffice()
		d.drawJobs()
		d.drawOutages()
		waits := &waitWatch{workplace: d.workplace}
		d.afterStep = waits.sample
		d.runJobs(4 * 24)
		d.checkAccounts()
		if waits.longest >= maxWaitBesideFreeSlot {
			t.Errorf("for %s, %s", waits.longest, waits.description)
		}
		all, atNight := d.cpuUse(d.Agents), d.cpuUse(d.nightWorkers)
		avoidable := atNight.percentOfTotal(atNight.total - atNight.useful - atNight.wasted[stoppedBy(executor.ErrDropped)])
		t.Logf("summary: wasted %.1f %% of %.0f CPU-hours; avoidable waste %.1f %%; longest wait %s\n%s",
			all.percentWasted(), all.total.Hours(), avoidable, waits.longest.Round(time.Minute), all.causes())
		if avoidable > maxAvoidableWaste {
			t.Errorf("the avoidable waste exceeds %d %%; the machines that work at night wasted:\n%s", maxAvoidableWaste, atNight.causes())
		}
	})
}

// maxAvoidableWaste is a percentage of the CPU time of the machines that work at night. It leaves out the waste that follows from
// the drawn office: units that exceed an owner's memory limit, and those on PCs that only get their owners' breaks.
const maxAvoidableWaste = 15

type drawnDay struct {
	*workplace
	nightWorkers []*gridtest.Machine
}

// drawOffice draws up to two servers and four to six PCs. At least two machines can work at night.
func (d *drawnDay) drawOffice() {
	for range oneOf(d.random, 0, 0, 1, 2) {
		m := d.Add(peer.AlwaysOn)
		m.Cores, m.Native = 4, func() error { return nil }
		m.StoreOnly = oneOf(d.random, false, true)
		if m.Start(); !m.StoreOnly {
			d.nightWorkers = append(d.nightWorkers, m)
		}
		d.T.Logf("%s: server, only stores: %t", m.IP, m.StoreOnly)
	}
	for range 4 + d.random.IntN(3) {
		d.drawPC()
	}
}

func (d *drawnDay) drawPC() {
	type kind struct {
		habit  habit
		policy string
	}
	workAtNight := []kind{{leftOn, ""}, {sleepsWhenIdle, "keep_awake: true"}, {sleepsWhenIdle, wakePolicy}}
	kinds := workAtNight
	if len(d.nightWorkers) >= 2 {
		kinds = slices.Concat(kinds, []kind{{sleepsWhenIdle, ""}, {shutDown, ""}, {shutDown, ""}, {takenHome, ""}, {takenHome, ""}})
	}
	k := oneOf(d.random, kinds...)
	pc := d.addPC(k.habit, oneOf(d.random, 4, 8))
	pc.Owner.Policy += k.policy
	if slices.Contains(workAtNight, k) {
		d.nightWorkers = append(d.nightWorkers, pc.Machine)
	}
	d.T.Logf("%s: %s, %d cores, policy %q", pc.IP, k.habit, pc.Cores, k.policy)
}

// drawJobs draws two to four jobs that should be finished by the next morning.
func (d *drawnDay) drawJobs() {
	cores := 0
	for _, m := range d.nightWorkers {
		cores += m.Cores
	}
	count, cpuHours := 2+d.random.IntN(3), float64(cores)*d.between(4, 8)
	for i := range count {
		j := d.planJob(d.between(9.6, 16.4), cpuHours/float64(count))
		if d.random.IntN(3) == 0 {
			j.inputBytes = 32<<10 + i // No two jobs share a file.
		}
		d.T.Logf("job %d at hour %.1f: %d units with %d MiB of memory and %d bytes of input", i, j.submitAt, len(j.lengths), j.memory>>20, j.inputBytes)
	}
}

// drawOutages draws two failures of the network switch and one of the coordinator, after the last submission.
func (d *drawnDay) drawOutages() {
	plan := func(what string, from, length float64, begin, end func()) {
		d.T.Logf("the %s is down from hour %.2f to %.2f", what, from, from+length)
		d.at(from, begin)
		d.at(from+length, end)
	}
	plan("switch", d.between(19, 20.5), d.between(2, 5)/60, d.isolateAll, d.Heal)
	plan("switch", d.between(21, 24), d.between(2, 5)/60, d.isolateAll, d.Heal)
	plan("coordinator", d.between(17, 23), d.between(0.1, 4), d.Coordinator.Stop, d.Coordinator.Start)
}

func (d *drawnDay) isolateAll() {
	all := append(slices.Clone(d.Agents), d.Coordinator)
	for i := range all {
		d.Partition(all[:i], all[i:])
	}
}
