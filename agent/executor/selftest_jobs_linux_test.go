package executor_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

func summarise(t *testing.T, checks executor.SandboxChecks) (lines []string) {
	for _, c := range checks {
		switch {
		case c.Skipped:
			lines = append(lines, c.Name+" skipped")
		case c.Err == nil:
			lines = append(lines, c.Name)
		case jobs.HintOf(c.Err) == "":
			t.Errorf("%s: no remedy for %v", c.Name, c.Err)
		default:
			t.Log(c.Err)
			lines = append(lines, c.Name+" failed")
		}
	}
	return lines
}

func TestCheckJobs(t *testing.T) {
	p, environments := newNativePool(t)
	must(t, p.Allow(0))
	checks := p.CheckJobs(t.Context())
	if got := summarise(t, checks); !slices.Equal(got, []string{"install", "activation", "child process", "scripts", "null device", "pipe", "paths"}) {
		t.Errorf("got %q", got)
	}
	must(t, checks.PackagesError())
	if left, _ := filepath.Glob(filepath.Dir(environments) + "/*/idlegrid-units-*/*/*"); len(left) > 0 {
		t.Errorf("files are left: %q", left)
	}
}

func TestCheckJobsWithoutAFolder(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, nil, 0o600))
	p := executor.NewPool(executor.Options{Scratch: file})
	defer p.Close()
	checks := p.CheckJobs(t.Context())
	want := []string{"install failed", "activation skipped", "child process skipped", "scripts skipped", "null device skipped", "pipe skipped", "paths skipped"}
	if got := summarise(t, checks); !slices.Equal(got, want) || checks.PackagesError() == nil {
		t.Errorf("got %q, and for packages %v", got, checks.PackagesError())
	}
}
