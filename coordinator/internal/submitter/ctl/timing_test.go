package ctl

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// loopOn makes the units of one input run endlessly.
func (d *desk) loopOn(input uint64) {
	d.grid.Work(func(u gridtest.Unit) gridtest.Result {
		r := d.work(u)
		if u.Number == input {
			r.Takes = 1000 * time.Hour
		}
		return r
	})
}

// cancelAsHinted runs a waiting command, and follows its hint in another terminal a minute after it appears.
func (d *desk) cancelAsHinted(command string, moreFlags ...string) transcript {
	var term terminal
	var other sync.WaitGroup
	term.stderr.onWrite = func(p []byte) {
		if hinted := (transcript{stderr: string(p)}).stopCommands(); hinted != nil {
			other.Go(func() {
				time.Sleep(time.Minute)
				d.run(strings.Join(append(hinted[:1], moreFlags...), " "))
			})
		}
	}
	defer other.Wait()
	return d.runIn(d.t.Context(), &term, command)
}

func (r transcript) stopCommands() []string {
	return regexp.MustCompile(`gridctl cancel \w+ --unit \d+`).FindAllString(r.stderr, -1)
}

func (d *desk) expectResultFiles(dir string, want int) {
	d.t.Helper()
	got := 0
	for _, content := range d.files(dir) {
		if strings.HasPrefix(content, "value ") {
			got++
		}
	}
	if got != want {
		d.t.Errorf("%s has %d results, expected %d", dir, got, want)
	}
}

const runawayName = "unit 2 (file=data/1006.txt, file.stem=1006) has run for 1"

func TestRunawayInAConfidentialBundle(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.addGroup()
		d.writeJob(6, "timeout: 24h", "bundle: 3", "group: hr")
		d.loopOn(1006)
		d.expect(exitDone, "gridctl submit job.yaml")
		time.Sleep(10 * time.Minute)
		if early := d.expect(exitDone, "gridctl status study"); early.stderr != "" {
			d.t.Errorf("messages after ten minutes: %s", early.stderr)
		}
		time.Sleep(9 * time.Minute)
		for _, command := range []string{"status", "why", "describe"} {
			d.expect(exitDone, "gridctl "+command+" study").mustMention(d.t, runawayName, "finished one took 1s")
		}
		d.expect(exitTimeout, "gridctl results study --wait -d early --timeout 20s").mustMention(d.t, runawayName)
		operator := &desk{t: d.t, login: d.grid.NewUser(peer.Operator, "it").Login()}
		operator.expect(exitDone, "gridctl status "+d.job).mustMention(d.t, "unit 2 has run for")

		for _, command := range d.expect(exitDone, "gridctl status").stopCommands() {
			d.run(command)
		}
		d.grid.Eventually(time.Minute, "the unit stops", func() bool { return d.grid.Running() == 0 })
		d.expect(exitIncomplete, "gridctl results study")
		d.expectResultFiles("study-results", 5)
		if after := d.expect(exitDone, "gridctl status study"); after.stopCommands() != nil {
			d.t.Error("a stopped unit is a runaway")
		}
	})
}

func TestCancellingARetrysRunawayKeepsTheOtherResults(t *testing.T) {
	atDesk(t, 1, 2, func(d *desk) {
		d.writeJob(4, "timeout: 24h")
		d.change(func() { d.failing = map[uint64]bool{1006: true, 1008: true} })
		d.expect(exitIncomplete, "gridctl submit job.yaml --wait")
		d.change(func() { clear(d.failing) })
		d.loopOn(1006)
		d.cancelAsHinted("gridctl retry study --wait").mustMention(d.t, runawayName)
		d.expectResultFiles("study-results", 3)
	})
}

func TestParallelNamesACommandIfAllAreRunaways(t *testing.T) {
	needsLinuxAgents(t)
	atDesk(t, 1, 2, func(d *desk) {
		d.loopOn(8) // The simulator takes the command's name for the input.
		d.cancelAsHinted("gridctl parallel --unit-timeout 24h 8 ::: a b", "--unit 0,1").mustMention(d.t, "(8 ", "has run for 16m, and too few others")
	})
}

func TestRestartsAreCountedAlthoughTheStewardIsKilledToo(t *testing.T) {
	atDesk(t, 1, 7, func(d *desk) {
		d.writeJob(1, "timeout: 24h", "copies: 0")
		d.loopOn(1002)
		d.expect(exitDone, "gridctl submit job.yaml")
		shard := jobs.ShardID{Job: d.jobID()}
		for range 3 {
			time.Sleep(7 * time.Minute)
			killed := slices.Compact([]*gridtest.Machine{d.grid.InHand(d.grid.Agents...)[0].On, d.grid.User.Submitted(shard.Job, nil).Stewards(shard)[0]})
			for _, m := range killed {
				m.Cut()
			}
		}
		time.Sleep(3 * time.Minute)
		r := d.expect(exitDone, "gridctl status study -o json")
		r.mustMention(d.t, "unit 0 (file=data/1002.txt, file.stem=1002) restarted 3 times", "checkpoints would keep")
		var status job.Document
		d.must(json.Unmarshal([]byte(r.stdout), &status))
		if got := status.RunTimes; got.Restarts != 3 || got.LostSeconds < 12*60 || got.LostSeconds > 21*60 {
			d.t.Errorf("got %+v, expected 3 restarts that lost about 20 minutes", got)
		}
	})
}
