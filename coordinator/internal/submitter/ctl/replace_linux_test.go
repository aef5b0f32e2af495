package ctl_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/submitter/ctl"
	"idlegrid/coordinator/internal/terminaltest"
	"idlegrid/jobs/testenv"
)

func TestATerminalAsksOnceAboutReplacing(t *testing.T) {
	t.Setenv("GRID_CONFIG", filepath.Join(t.TempDir(), "login"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("TERM", "xterm")
	dir := t.TempDir()
	if seen := inShell(t, dir, "gridctl parallel --local true ::: 1", ""); !strings.Contains(seen, "exit code 0") {
		testenv.Missing(t, "the sandbox does not work here: %s", seen)
	}
	writeFile(t, filepath.Join(dir, "fit.sh"), `cat factor >"$1.txt"`)
	const fit = "gridctl parallel --local --input factor --send-folder=false sh fit.sh ::: "
	for _, step := range []struct {
		command, answer string
		questions       int
		want            string
	}{
		{"echo one >factor; " + fit + "a", "", 0, "exit code 0"},
		{"echo two >factor; " + fit + "a; cat a.txt", "n", 1, `"a.txt".*\[y/N\].*running 1 unit.*not collected.*one\s+exit`},
		{fit + "a && cat a.txt", "y", 1, `\[y/N\].*running 1 unit.*two\s+exit code 0`},
		{fit + "b", "", 0, "exit code 0"},
		{"echo mine >c.txt; " + fit + "c; cat c.txt", "", 1, `running 1 unit.*"c.txt".*\[y/N\].*not collected.*mine\s+exit`},
		{fit + "c && cat c.txt", "y", 1, `running 1 unit.*\[y/N\].*two\s+exit code 0`},
		{"echo mine >b.csv; gridctl parallel --local --table b.csv echo ::: 1", "n", 1, `b.csv exists.*\[y/N\].*exit code 1`},
		{"gridctl parallel --local --table a.csv echo ::: 1", "", 0, "exit code 0"},
		{"gridctl parallel --local --table a.csv echo ::: new && cat a.csv", "y", 1, `a.csv exists.*\[y/N\].*new.*exit code 0`},
		{"gridctl parallel --local 'echo {} | tee c.txt >module.py' ::: 1", "y", 0, "new Python module.*exit code 1"},
	} {
		seen := inShell(t, dir, step.command, step.answer)
		if strings.Count(seen, "[y/N]") != step.questions || !regexp.MustCompile("(?s)"+step.want).MatchString(seen) {
			t.Errorf("%s, answered %q: %q, expected %q and %d questions", step.command, step.answer, seen, step.want, step.questions)
		}
	}
}

func TestOneYesServesTheNextDays(t *testing.T) {
	t.Setenv("GRID_CONFIG", filepath.Join(t.TempDir(), "login"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("TERM", "xterm")
	dir := t.TempDir()
	if seen := inShell(t, dir, "gridctl parallel --local true ::: 1", ""); !strings.Contains(seen, "exit code 0") {
		testenv.Missing(t, "the sandbox does not work here: %s", seen)
	}
	for day, questions := range []int{0, 1, 0} {
		writeFile(t, filepath.Join(dir, "fit.sh"), fmt.Sprintf(`mkdir -p out; echo "day %d" >"out/$1.txt"`, day))
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "gridctl parallel --local sh fit.sh ::: 1 2 && cat out/*")
		cmd.Dir = dir
		seen := terminaltest.Run(t, cmd, terminaltest.Reply{After: "list] ", Text: "y\n"})
		if strings.Count(seen, "[y/") != questions || strings.Count(seen, fmt.Sprint("day ", day)) != 2 {
			t.Errorf("day %d: %q, expected the new files after %d questions", day, seen, questions)
		}
	}
}

func TestTwoWaitsForOneResultsFolder(t *testing.T) {
	grid, dir := ctl.NewEmptyGrid(t), t.TempDir() // Without agents, every wait lasts until it is interrupted.
	t.Setenv("GRID_CONFIG", filepath.Join(t.TempDir(), "login"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("TERM", "xterm")
	writeFile(t, filepath.Join(dir, "nothing.wasm"), modules["nothing.wasm"])
	writeFile(t, filepath.Join(dir, "job.yaml"), "name: night\nprogram: nothing.wasm\nunits: 1\n")
	const submit = "gridctl submit job.yaml --wait"
	seen := inShell(t, dir, "gridctl login "+grid.Token(identity.Grant{Role: peer.Submitter}, time.Hour)+"; "+
		submit+" >out 2>log & until grep -qsE 'kept until|^gridctl:' log; do sleep 0.1; done; "+
		submit+" --timeout 5s </dev/null; echo second $?; "+submit+" -d other --timeout 1s; echo third $?; kill -9 $!", "")
	if want := `(?s)night-results will get the results of job .*second 1.*third 124`; !regexp.MustCompile(want).MatchString(seen) {
		t.Errorf("%q, expected %q", seen, want)
	}
}
