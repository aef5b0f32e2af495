package results

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestNotices(t *testing.T) {
	f := open(t, t.TempDir(), squares)
	for unit, status := range []ledger.Status{ledger.Failed, ledger.Accepted, ledger.Accepted} {
		stderr := strings.Repeat("log\n", maxStderrTail) + jobs.RestartLine(status.String()) + jobs.OmissionLine(fmt.Sprint("file ", unit))
		if unit != 2 {
			stderr = strings.TrimSuffix(stderr, "]\n") + "; " + jobs.KilledProcesses + "sort]\n"
		}
		put(t, f, uint64(unit), Result{Status: status, Outcome: record.Outcome{Stderr: []byte(stderr)}})
	}
	put(t, f, 3, Result{Status: ledger.Accepted})
	want := Notices{Omissions: Notice{2, 1, "file 1", false}, Killed: Notice{2, 0, "sort", false}, RestartFiles: []Notice{{1, 0, "failed", true}, {2, 1, "accepted", false}}}
	if got, err := f.Notices(); !reflect.DeepEqual(got, want) || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestCopyOutputLeavesKilledProcessesToTheWarning(t *testing.T) {
	f, killed := open(t, t.TempDir(), squares), jobs.KilledProcesses+`"sort"`
	for message, want := range map[string]string{killed: "log\n", "a link; " + killed: "log\n" + jobs.OmissionLine("a link; "+killed)} {
		put(t, f, 0, Result{Status: ledger.Accepted, Outcome: record.Outcome{Stderr: []byte("log\n" + jobs.OmissionLine(message))}})
		var got strings.Builder
		if err := f.CopyOutput(0, &got, &got); got.String() != want || err != nil {
			t.Errorf("got %q, %v", &got, err)
		}
	}
}
