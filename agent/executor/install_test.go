package executor

import (
	"errors"
	"testing"

	"idlegrid/jobs"
)

func TestInstallErrorForAMachineWithoutScripts(t *testing.T) {
	message := ErrNoScripts.Error() + ", and a.bat is needed: Access is denied."
	r := Result{Failure: jobs.Failure{Kind: jobs.FailureExit}}
	r.Outcome.ExitCode, r.Outcome.Stderr = exitNoScripts, []byte(message+"\n")
	err := installError(r)
	if !errors.Is(err, ErrNoScripts) || err.Error() != "cannot install the packages: "+message || jobs.HintOf(err) == "" {
		t.Errorf("got %v", err)
	}
}
