package ctl_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

func TestATerminalOffersTheRootOnlyInARepository(t *testing.T) {
	t.Setenv("GRID_CONFIG", filepath.Join(t.TempDir(), "login"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("TERM", "xterm")
	dir := filepath.Join(t.TempDir(), "repository", "study", "sims")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if seen := inShell(t, dir, "gridctl parallel --local true ::: 1", ""); !strings.Contains(seen, "exit code 0") {
		testenv.Missing(t, "the sandbox does not work here: %s", seen)
	}
	writeFile(t, filepath.Join(dir, "run.sh"), `. ../rates.sh; echo "result $((rate * $1))"`)
	writeFile(t, filepath.Join(dir, "..", "rates.sh"), "rate=3")
	const run, question = "gridctl parallel --local --send-folder sh run.sh ::: 2", `reaches outside its folder, for \.\./rates\.sh.*Make \S*/repository/study the job's folder\?`
	const yaml = "gridctl run job.yaml --unit 0"
	for _, step := range []struct {
		command, answer string
		questions       int
		want            string
	}{
		{run, "y", 0, `pass --root \.\.\s.*exit code 1`},
		{"mkdir ../../.git; " + run, "n", 1, question + `.*pass --root \.\.\s.*exit code 1`},
		{run, "y", 1, question + `.*result 6.*exit code 0`},
		{run + " </dev/null", "", 0, `result 6.*exit code 0`},
		{"cp run.sh other.sh; " + strings.Replace(run, "run.sh", "other.sh", 1) + " </dev/null", "", 0, `pass --root.*exit code 1`},
		{"gridctl parallel --local cat ::: ../rates.sh", "y", 1, `rate=3.*exit code 0`},
		{`echo '{name: j, units: 1, command: cat ../rates.sh, inputs: ../rates.sh}' >job.yaml; ` + yaml + " </dev/null", "", 0, `pass --root.*exit code 1`},
		{yaml, "y", 1, `rate=3.*exit code 0`},
		{yaml + " </dev/null", "", 0, `rate=3.*exit code 0`},
		{"sed -i 's/^{/{send_folder: true, /' job.yaml; " + yaml + " </dev/null", "", 0, `pass --root.*exit code 1`},
		{"gridctl forget-answers; " + run, "n", 1, `exit code 1`},
	} {
		seen := inShell(t, dir, step.command, step.answer)
		if strings.Count(seen, "[y/N]") != step.questions || !regexp.MustCompile("(?s)"+step.want).MatchString(seen) {
			t.Errorf("%s, answered %q: %q, expected %q and %d questions", step.command, step.answer, seen, step.want, step.questions)
		}
	}
}
