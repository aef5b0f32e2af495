package watch

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// Every run whose output is available is printed, whichever others are lost.
func TestLogsOfRunsThatAreGone(t *testing.T) {
	c := storetest.New(t)
	run := c.AddJob(c.NewManifest(1, 1))
	var tries []ledger.Try
	for i, text := range []string{"first\n", "", "third\n"} {
		o := record.Outcome{Stdout: []byte(text)}
		from := ledger.ReportRef{Pack: jobs.Blob{Digest: jobs.Digest{9}, Size: 9}, Attempt: uint32(i)} // No peer has it.
		if text != "" {
			from.Pack = c.AddPack(run, testenv.Must(record.StreamPack([]record.UnitContent{{Digest: o.Digest(), Encoded: o.Stream().Encoded()}}).Bytes()))
		}
		tries = append(tries, ledger.Try{Outcome: o.Digest(), From: from})
	}
	var stdout, stderr bytes.Buffer
	err := printTries(t.Context(), &console.Console{Stdout: &stdout, Stderr: &stderr}, c.Client, loggedUnit{Place: job.Place{Run: &run}}, tries, logsOptions{})
	if err == nil || stdout.String() != "first\nthird\n" || strings.Count(stderr.String(), "output is unavailable") != 1 {
		t.Errorf("%v, printed %q, said %q", err, &stdout, &stderr)
	}
}

// TestLentRows: who has a unit, and the age of its newest checkpoint, whatever a steward says.
func TestLentRows(t *testing.T) {
	agent := jobs.AgentID{0xab, 0xcd}
	age, absurd := uint64(35_000), uint64(math.MaxUint64)
	list := []*gridv1.LentUnit{
		{Unit: 3, Agent: agent[:], SavedAgeMs: &age, SavedCpuUs: 130e6, SavedBytes: 64 << 20},
		{Unit: 4, Agent: agent[:]},
		{Unit: 5, Agent: []byte("short"), SavedAgeMs: &absurd},
	}
	var got []string
	for _, row := range lentRows(list, true) {
		got = append(got, strings.Join(row, "|"))
	}
	want := []string{"UNIT|AGENT|CHECKPOINT|AT CPU|SIZE", "3|abcd0000|35s ago|2m10s|64 MiB", "4|abcd0000|none yet|-|-"}
	if !slices.Equal(got[:3], want) || !strings.HasPrefix(got[3], "5|-|") || !strings.Contains(got[3], " ago|") {
		t.Errorf("%q, expected %q", got, want)
	}
	if row := lentRows(list[1:2], false)[1]; row[2] != "-" {
		t.Errorf("of a job without checkpoints: %q", row)
	}
}
