package serve

import (
	"slices"
	"testing"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
)

func TestAnOutageIsTheReasonForWaitingUntilItEnds(t *testing.T) {
	var sent []string
	w := waitReporter{send: func(message string, _ bool) { sent = append(sent, message) }}
	for _, unreachable := range []bool{true, true, false} {
		w.update(t.Context(), job.Status{Runs: progress.Poll{Unreachable: unreachable}})
	}
	if !slices.Equal(sent, []string{progress.UnreachableMessage, ""}) {
		t.Errorf("got %q", sent)
	}
}
