package executor

import (
	"errors"
	"testing"

	"idlegrid/agent/executor/internal/conda"
	"idlegrid/jobs"
)

func TestInstallErrorForAMachineWithoutScripts(t *testing.T) {
	message := ErrNoScripts.Error() + ", and a.bat is needed: Access is denied."
	r := Result{Failure: jobs.Failure{Kind: jobs.FailureExit}}
	r.Outcome.ExitCode, r.Outcome.Stderr = exitNoScripts, []byte(message+"\n")
	err := installError(r)
	if !errors.Is(err, ErrNoScripts) || err.Error() != message || jobs.HintOf(err) == "" {
		t.Errorf("got %v", err)
	}
}

func TestOnlyAHangingTestScriptIsTheMachinesFault(t *testing.T) {
	for action, machine := range map[string]bool{conda.ShellCheck: true, "activate the environment": false} {
		err := (&scriptTimer{action: action}).timeoutError(Result{Failure: jobs.Failure{Kind: jobs.FailureTimeout}})
		if _, unusable := errors.AsType[*UnusableError](err); unusable == machine || errors.Is(err, ErrNoScripts) != machine {
			t.Errorf("%s: got %v", action, err)
		}
	}
}
