package ctl

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// submitHanging submits four units, and returns when only unit 2 has run for some minutes.
func (d *desk) submitHanging(keys ...string) (lessee *gridtest.Machine) {
	d.writeJob(4, append(keys, "copies: 0")...)
	d.write("job.yaml", strings.Replace(d.files("job.yaml")["job.yaml"], "retries: 0\n", "", 1))
	d.loopOn(1006)
	d.expect(exitDone, "gridctl submit job.yaml")
	time.Sleep(5*time.Minute + 30*time.Second)
	return d.grid.InHand(d.grid.Agents...)[0].On
}

func (d *desk) stewards() []*gridtest.Machine {
	return d.grid.Coordinator.Stewards(d.grid.User.Submitted(d.jobID(), nil))
}

// expectStopped checks that unit 2 fails soon, and that no unit runs or starts afterwards.
func (d *desk) expectStopped(within string) {
	d.t.Helper()
	d.expect(exitIncomplete, "gridctl results study --wait --timeout "+within).mustMention(d.t, jobs.StoppedText)
	d.expectResultFiles("study-results", 3)
	started := d.grid.Started()
	if time.Sleep(2 * time.Minute); d.grid.Running() > 0 || d.grid.Started() != started {
		d.t.Errorf("%d units run, and %d more have started", d.grid.Running(), d.grid.Started()-started)
	}
}

func TestStoppedUnitCanBeRetried(t *testing.T) {
	for _, key := range []string{"retries: 2", "timeout: 5h", "bundle: 4", "max_failures: 1", "group: hr"} {
		t.Run(key, func(t *testing.T) {
			atDesk(t, 1, 3, func(d *desk) {
				d.addGroup()
				d.submitHanging(key)
				started := d.grid.Started()
				d.expect(exitDone, "gridctl cancel study --unit 1,2").mustMention(d.t, "stopped unit 2 (file=data/1006.txt", "had already succeeded", "gridctl logs")
				if d.expectStopped("10s"); d.grid.Started() != started {
					d.t.Error("the stopped unit ran again")
				}
				if r := d.run("gridctl results study"); strings.Contains(r.stderr, "--unit-timeout") {
					d.t.Errorf("a stop is no reason for a longer timeout: %s", r.stderr)
				}
				d.grid.Work(d.work)
				d.expect(exitDone, "gridctl retry study --wait")
				d.expectResultFiles("study-results", 4)
			})
		})
	}
}

func TestListAndStopDoNotRevealTheOwner(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.submitHanging()
		expectListed := func(state string, minutes uint64) {
			var view struct {
				Unfinished uint64
				Units      []struct {
					job.UnfinishedUnit
					Values map[string]string
				}
			}
			out := d.expect(exitDone, "gridctl status study --units -o json").stdout
			d.must(json.Unmarshal([]byte(out), &view))
			if u := view.Units[0]; view.Unfinished != 1 || u.Number != 2 || u.State != state || *u.Seconds != 60*minutes || u.Values["file.stem"] != "1006" {
				d.t.Errorf("got %s, expected a unit that is %s after %d minutes", out, state, minutes)
			}
		}
		offer := func(o agent.Allotment) {
			for _, pc := range d.grid.Agents {
				pc.SetAllotment(o)
			}
			time.Sleep(2 * time.Minute)
		}
		expectListed("running", 5)
		page := d.webReader()
		defer page.Close()
		if list, err := page.Unfinished(d.t.Context(), d.jobID()); err != nil || len(list.Units) != 1 || !strings.Contains(list.Values[2], "1006") {
			d.t.Errorf("the web UI gets %+v, %v", list, err)
		}
		offer(agent.Allotment{}) // The unit is frozen.
		expectListed("running", 7)
		offer(agent.Allotment{GiveBack: true, KeepFrozen: time.Hour})
		expectListed("waiting", 7)
		if r := d.expect(exitDone, "gridctl cancel study --unit 2"); strings.Contains(r.stderr, "gridctl logs") {
			d.t.Errorf("the kept run was reported: %s", r.stderr)
		}
		d.expectStopped("5s")
	})
}

func TestStopSurvivesTheStewardsAndTheLessee(t *testing.T) {
	atDesk(t, 1, 7, func(d *desk) {
		d.writeJob(1, "timeout: 5h", "copies: 0")
		d.loopOn(1002)
		d.expect(exitDone, "gridctl submit job.yaml")
		time.Sleep(time.Minute)
		witnesses := append(d.stewards(), d.grid.InHand(d.grid.Agents...)[0].On)
		d.expect(exitDone, "gridctl cancel study --unit 0")
		for _, pc := range witnesses {
			if pc.On() {
				pc.Cut()
			}
		}
		d.expect(exitIncomplete, "gridctl wait study --timeout 10m")
		if d.grid.Started() != 1 {
			d.t.Errorf("the unit started %d times", d.grid.Started())
		}
	})
}

func TestStopInAHeldJobWhoseLesseeIsGone(t *testing.T) {
	for _, key := range []string{"timeout: 5h", "group: hr"} {
		t.Run(key, func(t *testing.T) {
			atDesk(t, 1, 5, func(d *desk) {
				d.addGroup()
				lessee := d.submitHanging(key)
				d.expect(exitDone, "gridctl hold study")
				lessee.Cut()
				operator := &desk{t: d.t, login: d.grid.NewUser(peer.Operator, "it").Login()}
				operator.expect(exitDone, "gridctl cancel "+d.job+" --unit 2")
				d.expectStopped("3m")
			})
		})
	}
}

func TestStopUsesTheNumbersOfAJobWithReusedResults(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.writeJob(2, "reuse: true", "copies: 0")
		d.expect(exitDone, "gridctl submit job.yaml --wait -d first")
		d.submitHanging("reuse: true")
		if got := d.expect(exitDone, "gridctl status study --units -o name").stdout; got != "2\n" {
			d.t.Errorf("listed %q", got)
		}
		d.expect(exitDone, "gridctl cancel study --unit 0,2").mustMention(d.t, "stopped unit 2", "had already succeeded")
		d.expectStopped("10s")
	})
}

func TestStopDoesNotHideTheNextFailure(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.writeJob(2, "copies: 0")
		d.grid.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: 3 * time.Minute, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "crashed"}}
		})
		d.expect(exitDone, "gridctl submit job.yaml")
		d.expect(exitDone, "gridctl cancel study --unit 0")
		d.expect(exitIncomplete, "gridctl results study --wait").mustMention(d.t, "first failure: unit 1")
	})
}
