package doctor

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

func TestSandboxFindings(t *testing.T) {
	denied := jobs.WithHint(errors.New("denied"), "allow it")
	var got []string
	for _, f := range sandboxFindings(executor.SandboxChecks{
		{Name: "install", Required: true},
		{Name: "activation", Required: true, Err: denied},
		{Name: "child process", Required: true, Skipped: true},
		{Name: "scripts", Err: executor.ErrNoScripts},
		{Name: "null device", Err: denied},
	}, "") {
		got = append(got, strings.Join([]string{f.GetCheck(), f.GetResult(), f.GetDetail(), f.GetRemedy()}, "|"))
	}
	if want := []string{
		"sandbox: install|ok|works|",
		"sandbox: activation|fault|jobs with packages are declined: denied|allow it",
		"sandbox: child process|skipped|another sandbox check failed first|",
		"sandbox: scripts|warning|only jobs whose packages have scripts are declined: this machine's sandbox cannot run scripts|",
		"sandbox: null device|warning|some programs may fail: denied|allow it",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
