package ledger_test

import (
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

func TestDefaultTimeoutIsFinal(t *testing.T) {
	unit := terms(2).First
	timeout := reported(reportOf("a", unit, 0, ""))
	timeout.report.Bundles[0].Units[0].Failure.Kind = jobs.FailureTimeout
	for name, c := range map[string]struct {
		final   bool
		records []said
		want    ledger.Status
	}{
		"a stated timeout":    {false, []said{timeout}, ledger.Open},
		"the default timeout": {true, []said{timeout}, ledger.Failed},
		"another failure":     {true, []said{reported(reportOf("a", unit, 0, ""))}, ledger.Open},
		"a success elsewhere": {true, []said{timeout, reported(reportOf("b", unit, 0, "x"))}, ledger.Accepted},
	} {
		job := terms(2)
		job.TimeoutIsFinal = c.final
		if got := told(t, job, c.records).Unit(unit, job.Created).Status; got != c.want {
			t.Errorf("%s: the unit is %s, expected %s", name, got, c.want)
		}
	}
}
