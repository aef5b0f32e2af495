package doctor

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// standardMounts may be named to the coordinator. Any other path could contain a user's name.
var standardMounts = []string{"/", "/var", "/var/lib", "/var/lib/idlegrid", "/var/tmp", "/opt", "/srv", "/home", "/tmp", "/usr/local"}

// Sandbox describes whether native jobs can run. A failed self-test is a fault only where they are allowed.
func Sandbox(allowed bool, selfTest error) *Finding {
	restriction := ""
	if allowed && selfTest != nil {
		restriction = namespaceRestriction()
	}
	return checkSandbox(allowed, selfTest, os.Geteuid() == 0, restriction)
}

// checkSandbox takes the result of namespaceRestriction as the cause of a failed self-test.
func checkSandbox(allowed bool, selfTest error, isRoot bool, restriction string) *Finding {
	switch {
	case allowed && selfTest != nil:
		kind := gridv1.ProblemKind_PROBLEM_KIND_SANDBOX
		if errors.Is(selfTest, executor.ErrNoCgroup) {
			kind, restriction = gridv1.ProblemKind_PROBLEM_KIND_NO_CGROUP, ""
		} else if restriction != "" {
			selfTest = fmt.Errorf("%s restricts user namespaces: %w", restriction, selfTest)
		}
		return reported(sandbox.failed(fmt.Errorf("native jobs are allowed but cannot run: %w", selfTest),
			"set up the sandbox as install.md describes and restart the agent, or stop allowing native jobs"), kind, restriction)
	case allowed && isRoot:
		return reported(sandbox.finding(Warning, "WebAssembly and native jobs; the self-test passed; warning: the agent runs native jobs as root",
			"run the agent as an unprivileged user, as gridagent install does: a unit that escapes its sandbox would control this PC"),
			gridv1.ProblemKind_PROBLEM_KIND_RUNS_AS_ROOT, "")
	case allowed:
		return sandbox.ok("WebAssembly and native jobs; the self-test passed")
	}
	return sandbox.ok("WebAssembly only; native jobs are not allowed")
}

// sandboxFindings returns a line for each thing that the self-test of real jobs has tried. noexec is the state folder's NoexecMount.
func sandboxFindings(checks executor.SandboxChecks, noexec string) []*Finding {
	var findings []*Finding
	for _, c := range checks {
		findings = append(findings, sandboxFinding(c, noexec))
	}
	return findings
}

func sandboxFinding(c executor.SandboxCheck, noexec string) *Finding {
	const declined = "jobs with packages are declined: "
	name := sandbox + ": " + check(c.Name)
	switch {
	case c.Skipped:
		return name.skipped("another sandbox check failed first")
	case c.Err == nil:
		return name.ok("works")
	case c.Required && noexec != "":
		f := name.finding(Fault, declined+noexec+" is mounted noexec: "+c.Err.Error(),
			"mount the state folder with the option exec, for example as a bind mount, or move it to another file system; then restart the agent")
		if !slices.Contains(standardMounts, noexec) {
			noexec = ""
		}
		return reported(f, gridv1.ProblemKind_PROBLEM_KIND_NOEXEC, noexec)
	case c.Required:
		return reported(name.finding(Fault, declined+c.Err.Error(), jobs.HintOf(c.Err)), gridv1.ProblemKind_PROBLEM_KIND_PACKAGES, c.Name)
	}
	consequence := "some programs may fail: "
	if errors.Is(c.Err, executor.ErrNoScripts) {
		consequence = "only jobs whose packages have scripts are declined: "
	}
	return reported(name.finding(Warning, consequence+c.Err.Error(), jobs.HintOf(c.Err)), gridv1.ProblemKind_PROBLEM_KIND_SANDBOX_FEATURE, c.Name)
}
