package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// prepareStep names the step that those with a prepared sandbox need.
const prepareStep = "prepare-sandbox"

// withPreparedSandbox puts steps between gridagent prepare-sandbox and its undoing.
func (t *trial) withPreparedSandbox(steps []step) []step {
	attempted := false
	prepare := step{name: prepareStep, needs: "install", run: func() error {
		attempted, t.findings = true, nil
		// The agent repeats its self-test only when it starts.
		return t.runInstallerCommands([][]string{{t.system.agent, "prepare-sandbox"}, {t.system.agent, "restart"}})
	}}
	selfTest := step{name: "the self-test, with a prepared sandbox", needs: prepareStep, run: func() error {
		return t.doctor(judgePreparedSandbox)
	}}
	undo := step{name: "undo prepare-sandbox", cleanup: true, run: func() error {
		if !attempted {
			return fmt.Errorf("%w: a prepared sandbox", errMissing)
		}
		return t.undoPrepareSandbox()
	}}
	return slices.Concat([]step{prepare, selfTest}, steps, []step{undo})
}

// undoPrepareSandbox runs the command twice. It prints each change, so the second run shows whether the first left anything behind.
func (t *trial) undoPrepareSandbox() error {
	if _, err := t.run(t.system.agent, "prepare-sandbox", "--undo"); err != nil {
		return err
	}
	out, err := t.run(t.system.agent, "prepare-sandbox", "--undo")
	if err == nil && !strings.HasPrefix(out, "done") {
		return errors.New("the first run left an entry or the task behind")
	}
	return err
}

// judgePreparedSandbox warns if a check still fails that prepare-sandbox should fix. The step is optional, so that is no failure.
func judgePreparedSandbox(findings []finding) error {
	if err := judgeSandbox(findings); isFailure(err) {
		return err
	}
	if unfixed := notOK(findings, "sandbox: null device", "sandbox: paths"); unfixed != "" {
		return fmt.Errorf("%w: the step did not fix %s", errWarning, unfixed)
	}
	return nil
}
