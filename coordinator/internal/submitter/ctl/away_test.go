package ctl

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// holdersOfAPack returns the PCs that have a pack of the last job which its first steward lacks, or nil if it has all.
func (d *desk) holdersOfAPack() []*gridtest.Machine {
	steward := d.grid.Machine(peer.Stewards(jobs.ShardID{Job: d.jobID()}, d.grid.Coordinator.Node().Members())[0])
	for choice := range d.units() {
		pack := filepath.Base(d.packCopies(choice)[0])
		holders := slices.DeleteFunc(slices.Clone(d.grid.Agents), func(m *gridtest.Machine) bool {
			_, err := os.Stat(filepath.Join(m.State, "blobs", pack))
			return err != nil
		})
		if !slices.Contains(holders, steward) {
			return holders
		}
	}
	return nil
}

// finishJobWithRemotePack runs a job whose first steward lacks one of its packs, and returns the PCs that have that pack. The
// placement depends on the job's ID, which a test cannot choose.
func (d *desk) finishJobWithRemotePack() []*gridtest.Machine {
	d.writeJob(24)
	for range 20 {
		d.expect(exitDone, "gridctl submit job.yaml")
		d.expect(exitDone, "gridctl wait "+d.job)
		if holders := d.holdersOfAPack(); holders != nil {
			return holders
		}
	}
	d.t.Fatal("the first steward of every job has all its packs")
	return nil
}

func TestResultsOnPCsThatAreOff(t *testing.T) {
	testenv.Slow(t)
	for name, offFor := range map[string]time.Duration{"still listed in the pool": 0, "known to be off": 2 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			atDesk(t, 1, 8, func(d *desk) {
				holders := d.finishJobWithRemotePack()
				for _, m := range holders {
					m.Cut()
				}
				time.Sleep(offFor)
				r := d.expect(exitIncomplete, "gridctl results "+d.job)
				if !strings.Contains(r.stderr, "on PCs that are asleep, off or out of reach; 0 failed, 0 open") || strings.Contains(r.stderr, "blob") {
					d.t.Error("the messages do not explain where the results are")
				}
				for _, m := range holders {
					m.Start()
				}
				d.grid.AwaitPool(len(d.grid.Agents))
				d.follow(r, "when those PCs are on")
				d.must(d.checkFolder("study-results"))
			})
		})
	}
}

func TestReportsOnPCsThatAreOff(t *testing.T) {
	testenv.Slow(t)
	atDesk(t, 1, 0, func(d *desk) {
		d.grid.OwnersAway = true
		first := d.grid.Add(peer.Office)
		first.Start()
		d.grid.AwaitPool(1)
		d.writeJob(4)
		d.expect(exitDone, "gridctl submit job.yaml")
		d.expect(exitDone, "gridctl wait study")
		first.Stop()
		d.grid.OwnersAway = false // The next steward has no reports, and must not recompute the units.
		d.grid.Add(peer.Office).Start()
		time.Sleep(time.Minute)
		r := d.expect(exitIncomplete, "gridctl results study")
		if !strings.Contains(r.stderr, "4 finished units are on PCs that are asleep, off or out of reach; 0 failed, 0 open") {
			d.t.Error("the finished units are called open")
		}
		first.Start()
		d.grid.AwaitPool(2)
		d.follow(r, "when those PCs are on")
	})
}

func TestWaitReportsAnOutageOnce(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		command  string
		outage   time.Duration
		messages int
	}{
		{"wait study", 400 * time.Second, 1},
		{"watch study -o json", 400 * time.Second, 1},
		{"results study --wait", 400 * time.Second, 1},
		{"results study --follow", 400 * time.Second, 1},
		{"results study --wait", 30 * time.Second, 0},
	} {
		t.Run(test.command, func(t *testing.T) {
			atDesk(t, 1, 3, func(d *desk) {
				d.grid.Work(gridtest.Takes(5 * time.Minute))
				d.writeJob(2)
				d.expect(exitDone, "gridctl submit job.yaml")
				time.AfterFunc(time.Minute, func() { d.grid.Net.Unplug(d.grid.User.IP, true) })
				time.AfterFunc(time.Minute+test.outage, func() { d.grid.Net.Unplug(d.grid.User.IP, false) })
				r := d.expect(exitDone, "gridctl "+test.command)
				for _, text := range []string{"cannot reach the grid", "the grid is reachable again"} {
					if n := strings.Count(r.stderr, text); n != test.messages {
						d.t.Errorf("%q appears %d times after an outage of %s", text, n, test.outage)
					}
				}
			})
		})
	}
}

func TestVerificationOutlastsAnOutage(t *testing.T) {
	testenv.Slow(t)
	atDesk(t, 1, 3, func(d *desk) {
		d.grid.Work(gridtest.Takes(5 * time.Minute))
		d.writeJob(2)
		d.expect(exitDone, "gridctl submit job.yaml --wait --seal=false")
		time.AfterFunc(time.Minute, func() { d.grid.Net.Unplug(d.grid.User.IP, true) })
		time.AfterFunc(8*time.Minute, func() { d.grid.Net.Unplug(d.grid.User.IP, false) })
		r := d.expect(exitDone, "gridctl verify study")
		d.expectMessage(r, "cannot reach the grid")
		d.expectMessage(r, "the grid is reachable again")
	})
}
