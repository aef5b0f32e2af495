package watch

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
)

func TestNoteUndecided(t *testing.T) {
	for undecided, want := range map[progress.Undecided]string{
		{}:            "",
		{Waits: true}: "the steward has no error message yet",
		{Waits: true, Error: "exit: exit code 1\nno \x1b[2J file"}: "output:\n  exit: exit code 1\n  no ?[2J file\nif the job itself",
	} {
		var stderr strings.Builder
		noteUndecided(&console.Console{Stderr: &stderr}, progress.Status{Undecided: undecided})
		if got := stderr.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: got %q", undecided, got)
		}
	}
}

func TestUndecidedJobWithResultsIsNotAdvisedToBeCancelled(t *testing.T) {
	var stderr strings.Builder
	s := progress.Status{Undecided: progress.Undecided{Waits: true}}
	s.Accepted = 10
	noteUndecided(&console.Console{Stderr: &stderr}, s)
	if got := stderr.String(); !strings.HasSuffix(got, "gridctl cancel "+s.Job.Short()+" --unit UNITS\n") {
		t.Errorf("got %q", got)
	}
}
