package e2e_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// isBrief checks the number and width of the lines on standard error, apart from progress.
func (o output) isBrief(t *testing.T, maxLines int) {
	t.Helper()
	if ownLines(o.stderr) > maxLines || regexp.MustCompile(`.{121}|; `).MatchString(o.stderr) {
		t.Errorf("want at most %d lines of 120 characters, without semicolons:\n%s", maxLines, o.stderr)
	}
}

func TestOneLineJobsAreBrief(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 1)
	if err := os.CopyFS(g.path("project", "jobs", "examples", "delays"), os.DirFS(filepath.Join(examples, "delays"))); err != nil {
		t.Fatal(err)
	}
	g.put(g.path("project", "mean.py"), g.findInManual("README.md", `(?s)cat >mean.py <<'END'\n(.*?)END\n`))
	command, glob, _ := strings.Cut(g.findInManual("README.md", `(?m)^gridctl (parallel .*) && head`), "::: ")
	files, err := fs.Glob(os.DirFS(g.path("project")), glob)
	if err != nil {
		t.Fatal(err)
	}
	readme := g.inProject(0, append(strings.Fields(strings.ReplaceAll(command, `"`, "")+":::"), files...)...)
	readme.isBrief(t, 4)
	readme.says(t, "mean.py", "readable by all machines", "submitted job ", "12 units accepted, wrote means.csv")
	if text := g.must("gridctl", "describe", "parallel").stdout; !regexp.MustCompile(`state +sealed`).MatchString(text) {
		t.Errorf("describe lacks the seal:\n%s", text)
	}

	g.inProject(2, "parallel", "sh", "absent.sh", "{}", ":::", "1", "2").isBrief(t, 6)
	g.put(g.path("project", "fit.sh"), "echo $1\n")
	g.put(g.path("project", "wrapper.sh"), "$(printf 's%s fi%s.%s' h t sh) $1\n")
	for values, ending := range map[string]string{"1 2 3": "3 of 3 units failed", "1 2 3 4 5 6 7 8 ::: 1 2 3 4 5 6 7 8": "the job is held after"} {
		unsent := g.inProject(3, strings.Fields("parallel sh wrapper.sh ::: "+values)...)
		unsent.says(t, "fit.sh", "send it with --input", ending)
		// On a busy machine, the job lasts long enough to show its first failure and its hold early.
		messages := regexp.MustCompile(`(first failure:|job .* is held because) .*\n.*\n`).ReplaceAllString(unsent.stderr, "")
		messages, _, _ = strings.Cut(messages, " from above:") // In a log, the units' errors can bury the warnings.
		if ofUnits := strings.Count(messages, "No such file"); ofUnits < 3 || strings.Count(messages, "hint: ") != 1 || ownLines(messages) > ofUnits+6 {
			t.Errorf("want each unit's error, and at most six lines with one hint:\n%s", messages)
		}
	}
}
