package ctl

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
)

func TestNoteUndecided(t *testing.T) {
	for undecided, want := range map[gridclient.Undecided]string{
		{}:            "",
		{Waits: true}: "the steward has no error message yet",
		{Waits: true, Error: "exit: exit code 1\nno \x1b[2J file"}: "output:\n  exit: exit code 1\n  no ?[2J file\nif the job itself",
	} {
		var stderr strings.Builder
		noteUndecided(&Console{stderr: &stderr}, gridclient.Status{Undecided: undecided})
		if got := stderr.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: got %q", undecided, got)
		}
	}
}

func TestUndecidedJobWithResultsIsNotAdvisedToBeCancelled(t *testing.T) {
	var stderr strings.Builder
	s := gridclient.Status{Undecided: gridclient.Undecided{Waits: true}}
	s.Accepted = 10
	noteUndecided(&Console{stderr: &stderr}, s)
	if got := stderr.String(); !strings.HasSuffix(got, "gridctl cancel "+s.Job.Short()+" --unit UNITS\n") {
		t.Errorf("got %q", got)
	}
}

func TestVerificationSaysOnceThatItsChecksWaitForOtherPCs(t *testing.T) {
	var stderr strings.Builder
	p := checkProgress{con: &Console{stderr: &stderr}}
	s := gridclient.Status{Job: jobs.JobID{1}, Units: 4}
	for _, waits := range []bool{false, true, true, false, true} {
		s.Undecided.Waits = waits
		p.update(gridclient.Poll{Statuses: []gridclient.Status{s}})
	}
	if p.close(); strings.Count(stderr.String(), s.Undecided.Summary()) != 1 {
		t.Errorf("got %q", stderr.String())
	}
}
