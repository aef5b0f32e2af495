package delivery

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// jobWithoutPeers returns a job of a client that reaches no agent.
func jobWithoutPeers(c *storetest.Client, units uint64) *job.Job {
	return job.Of(c.Client, c.AddJob(c.NewManifest(units, 1)), job.Options{})
}

func TestMissingUnits(t *testing.T) {
	j := jobWithoutPeers(storetest.New(t), 2)
	id := j.ID().Short()
	for name, test := range map[string]struct {
		row             results.Row
		said, err, hint string
	}{
		"failed": {results.Row{Status: ledger.Failed, Reason: "trap"}, "unit 0 failed: trap\n1 of 2 units accepted, results in dir\n", "1 of 2 units failed, 0 open", ""},
		"open":   {results.Row{Status: ledger.Open}, "1 of 2", "0 of 2 units failed, 1 open", "gridctl results " + id + " --wait -d dir"},
		"a bad pack": {
			results.Row{Status: ledger.Open, Reason: "pack: bad"},
			"unit 0 not written: pack: bad", "1 open",
			"fetch the missing results with: gridctl results " + id + " --wait -d dir",
		},
		"offline": {
			results.Row{Status: ledger.Open, Reason: "off", Absence: results.Offline},
			"unit 0 not written: off",
			"1 finished unit are on PCs that are asleep, off or out of reach; 0 failed, 0 open",
			"fetch the missing results when those PCs are on: gridctl results " + id + " --wait -d dir",
		},
		"evicted": {
			results.Row{Status: ledger.Open, Reason: "evicted", Absence: results.Evicted},
			"unit 0 not written: evicted",
			"an earlier download has 1 unit, which no agent supplies; 0 failed, 0 open",
			"name the folder of that download, by default tour-results: gridctl results " + id + " -d FOLDER",
		},
	} {
		rows := results.NewRows(2)
		rows.Set(test.row, results.Row{Unit: 1, Status: ledger.Accepted})
		var out bytes.Buffer
		d := &delivery{con: &console.Console{Stderr: &out}, job: j, Report: &deliver.Report{Dir: "dir", Result: collect.Result{Rows: rows}}}
		d.Options.Dir = "dir"
		err := d.showUnits(t.Context())
		if !cmdline.IsIncomplete(err) || !strings.HasSuffix(err.Error(), test.err) || jobs.HintOf(err) != test.hint || !strings.HasPrefix(out.String(), test.said) {
			t.Errorf("%s: %v with hint %q, after %q", name, err, jobs.HintOf(err), &out)
		}
	}
}

// The agents go away just as a job is done.
func TestNobodyToAskForResults(t *testing.T) {
	j := jobWithoutPeers(storetest.New(t), 1)
	err := FromGrid(t.Context(), &console.Console{Stderr: t.Output()}, nil, j, Request{Options: Options{Options: deliver.Options{Dir: "my results"}}})
	if again := "fetch the missing results with: gridctl results " + j.ID().Short() + ` --wait -d "my results"`; jobs.KindOf(err) == jobs.Invalid || cmdline.IsIncomplete(err) || cmdline.IsTimeout(err) || jobs.HintOf(err) != again {
		t.Errorf("%v with hint %q", err, jobs.HintOf(err))
	}
}

func TestUnitsWithOneReasonAreOneEntry(t *testing.T) {
	var groups unitGroups
	for unit := range uint64(23) {
		groups.add(unit, "failed", fmt.Sprint("reason ", max(unit, 11)))
	}
	var stderr strings.Builder
	showGroups(&console.Console{Stderr: &stderr}, groups, "the index")
	const first, last = "units 0, 1, 2, 3, 4, 5, 6, 7, 8, 9 and 2 more failed: reason 11\n", "unit 20 failed: reason 20\nand 2 more: see the index\n"
	if got := stderr.String(); !strings.HasPrefix(got, first) || !strings.HasSuffix(got, last) {
		t.Errorf("got %q", got)
	}
}

func TestVerificationSaysOnceThatItsChecksWaitForOtherPCs(t *testing.T) {
	var stderr strings.Builder
	p := checkProgress{con: &console.Console{Stderr: &stderr}}
	s := progress.Status{Job: jobs.JobID{1}, Units: 4}
	for _, waits := range []bool{false, true, true, false, true} {
		s.Undecided.Waits = waits
		p.update(progress.Poll{Statuses: []progress.Status{s}})
	}
	if p.close(); strings.Count(stderr.String(), s.Undecided.Summary()) != 1 {
		t.Errorf("got %q", stderr.String())
	}
}

func TestAClosedOutputConcludesOnlyTheOriginalCommand(t *testing.T) {
	closed := &fs.PathError{Path: os.Stdout.Name(), Err: syscall.EPIPE}
	for _, resumed := range []bool{false, true} {
		d := &delivery{Request: Request{Claim: &pending.Claim{Resumed: resumed}}, Report: &deliver.Report{Stage: deliver.Exporting}}
		if d.staysResumable(errors.Join(closed)) != resumed || !d.staysResumable(errors.Join(closed, syscall.ENOSPC)) {
			t.Errorf("wrong for resumed = %t", resumed)
		}
	}
}
