package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// finding is one line of gridagent doctor.
type finding struct{ Check, Result, Detail string }

func (f finding) String() string {
	if f.Detail == "" {
		return f.Check
	}
	return fmt.Sprintf("%s (%s)", f.Check, f.Detail)
}

// find returns the finding of a check. Its result is empty if doctor has not made the check.
func find(findings []finding, check string) finding {
	if i := slices.IndexFunc(findings, func(f finding) bool { return f.Check == check }); i >= 0 {
		return findings[i]
	}
	return finding{Check: check}
}

// notOK lists the checks that have not passed.
func notOK(findings []finding, checks ...string) string {
	var list []string
	for _, check := range checks {
		if f := find(findings, check); f.Result != "ok" {
			list = append(list, f.String())
		}
	}
	return strings.Join(list, ", ")
}

// doctor runs gridagent doctor until judge accepts its findings, because some checks need a while after the agent's start.
func (t *trial) doctor(judge func([]finding) error) error {
	var verdict error
	err := t.await(func() error {
		out, runErr := t.run(t.system.agent, "doctor", "-o", "json") // It exits with 1 on a fault.
		var findings []finding
		if err := json.Unmarshal([]byte(out), &findings); err != nil {
			return errors.Join(runErr, fmt.Errorf("the output of doctor: %w", err))
		}
		t.findings = findings
		if verdict = judge(findings); errors.Is(verdict, errWarning) {
			return nil
		}
		return verdict
	})
	if err != nil {
		return err
	}
	return verdict
}

// judgeAll fails on faults, except for those that depend on the PC's settings or on the tester's session, which began before
// the installation.
func judgeAll(findings []finding) error {
	if len(findings) == 0 {
		return errors.New("doctor checked nothing")
	}
	var faults, warnings []string
	for _, f := range findings {
		advisory := f.Check == "idle detection" || f.Check == "power plan"
		queryFailed := f.Result == "skipped" && (f.Check == "firewall" || f.Check == "application control")
		if f.Result == "fault" && !advisory {
			faults = append(faults, f.String())
		} else if f.Result == "fault" || f.Result == "warning" || queryFailed {
			warnings = append(warnings, f.String())
		}
	}
	if len(faults) > 0 {
		return fmt.Errorf("faults: %s", strings.Join(faults, ", "))
	}
	if len(warnings) > 0 {
		return fmt.Errorf("%w: %s", errWarning, strings.Join(warnings, ", "))
	}
	return nil
}

// judgeSandbox accepts an agent that can run native jobs with packages.
func judgeSandbox(findings []finding) error {
	findings = slices.DeleteFunc(slices.Clone(findings), func(f finding) bool { return !strings.HasPrefix(f.Check, "sandbox") })
	verdict := judgeAll(findings)
	if !isFailure(verdict) && find(findings, "sandbox: install").Result != "ok" {
		return fmt.Errorf("the self-test for packages has not passed: %s", find(findings, "sandbox"))
	}
	return verdict
}

func isFailure(err error) bool { return err != nil && !errors.Is(err, errWarning) }

// acceptsJob reports whether an agent with these findings runs a native job. doctor lists the checks for packages only if
// native jobs are allowed and the sandbox has passed its own test.
func acceptsJob(findings []finding, withPackages bool) bool {
	if withPackages {
		return !isFailure(judgeSandbox(findings))
	}
	return find(findings, "sandbox").Result != "fault" && find(findings, "sandbox: install").Result != ""
}
