package ctl

import (
	"bytes"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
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
		d := &delivery{con: &Console{stderr: &out}, job: j, Report: &deliver.Report{Dir: "dir", Result: collect.Result{Rows: rows}}}
		d.options.Dir = "dir"
		err := d.showUnits(t.Context())
		if !isIncomplete(err) || !strings.HasSuffix(err.Error(), test.err) || jobs.HintOf(err) != test.hint || !strings.HasPrefix(out.String(), test.said) {
			t.Errorf("%s: %v with hint %q, after %q", name, err, jobs.HintOf(err), &out)
		}
	}
}

// The agents go away just as a job is done.
func TestNobodyToAskForResults(t *testing.T) {
	j := jobWithoutPeers(storetest.New(t), 1)
	err := deliverJob(t.Context(), &Console{stderr: t.Output()}, nil, j, request{options: resultsOptions{Options: deliver.Options{Dir: "my results"}}})
	if again := "fetch the missing results with: gridctl results " + j.ID().Short() + ` --wait -d "my results"`; jobs.KindOf(err) == jobs.Invalid || isIncomplete(err) || jobs.HintOf(err) != again {
		t.Errorf("%v with hint %q", err, jobs.HintOf(err))
	}
}

// If one of several jobs cannot be cancelled, the hint also names those after it, which keep running.
func TestCancelSeveralAgain(t *testing.T) {
	c := storetest.New(t)
	list := []*job.Job{jobWithoutPeers(c, 1), jobWithoutPeers(c, 2)}
	err := cancelJob(t.Context(), &Console{stderr: t.Output()}, nil, list, gridclient.Status{State: gridclient.StateRunning}, true)
	if again := "try again: gridctl cancel " + list[0].ID().Short() + " " + list[1].ID().Short(); jobs.HintOf(err) != again {
		t.Errorf("%v with hint %q", err, jobs.HintOf(err))
	}
}

// Every run whose output is available is printed, whichever others are lost.
func TestLogsOfRunsThatAreGone(t *testing.T) {
	c := storetest.New(t)
	run := c.AddJob(c.NewManifest(1, 1))
	var tries []ledger.Try
	for i, text := range []string{"first\n", "", "third\n"} {
		o := record.Outcome{Stdout: []byte(text)}
		from := ledger.ReportRef{Pack: jobs.Blob{Digest: jobs.Digest{9}, Size: 9}, Attempt: uint32(i)} // No peer has it.
		if text != "" {
			from.Pack = c.AddPack(run, record.EncodePack([]record.UnitOutcome{{Bytes: o.Encode()}}))
		}
		tries = append(tries, ledger.Try{Outcome: o.Digest(), From: from})
	}
	var stdout, stderr bytes.Buffer
	err := printTries(t.Context(), &Console{stdout: &stdout, stderr: &stderr}, c.Client, loggedUnit{Place: job.Place{Run: &run}}, tries, logsOptions{})
	if err == nil || stdout.String() != "first\nthird\n" || strings.Count(stderr.String(), "output is unavailable") != 1 {
		t.Errorf("%v, printed %q, said %q", err, &stdout, &stderr)
	}
}

func TestRaisedMemoryExceedsTheGrownLimit(t *testing.T) {
	last := &manifest.Manifest{Runtime: manifest.RuntimeNative, Memory: 1 << 30, MemoryCeiling: 10000 << 20}
	for had, want := range map[string]uint64{"1024": 2048, "3950": 7900, "7900": 10000, "10000": 0} {
		rows := results.NewRows(1)
		rows.Set(results.Row{Status: ledger.Failed, Failure: jobs.Failure{Kind: jobs.FailureMemory, Text: "used more than its " + had + " MiB of memory"}})
		if got, ok := raisedMemory(last, rows); ok != (want > 0) || ok && got != want<<20 {
			t.Errorf("after %s MiB: got %d MiB, %v; expected %d", had, got>>20, ok, want)
		}
	}
}
