package ctl

import (
	"os/exec"
	"testing"
)

func TestShellReadsAHintedPathUnchanged(t *testing.T) {
	for _, path := range []string{"out", "my out", "d$x", "a`true`", `5" disks`, "it's $5", "a|b", "a>b", "#1", "R&D (old)"} {
		shell := exec.CommandContext(t.Context(), "sh", "-c", "printf %s "+argument(path))
		shell.Dir = t.TempDir()
		if got, err := shell.Output(); err != nil || string(got) != path {
			t.Errorf("%s became %q: %v", argument(path), got, err)
		}
	}
}

func TestCombineHintNamesTheFoldersOfTheResumedCommand(t *testing.T) {
	for origin, want := range map[string]string{
		"":           " --combine job.yaml --allow ../data --allow /models",
		"/srv/study": " --combine /srv/study/job.yaml --allow /srv/data --allow /models",
	} {
		o := resultsOptions{origin: origin}
		if got := o.combineArguments("job.yaml", []string{"../data", "/models"}); got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}
