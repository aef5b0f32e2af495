package ctl_test

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/rogpeppe/go-internal/txtar"

	"idlegrid/jobs/testenv"
)

// TestUnsentFileWarnings runs the jobs of testdata/unsent directly and in real sandboxes. Half of them need a file that is not
// sent. Undecided, they must stop or be right. With their folder they must be right, unless that file is never offered. With their folder
// declined, a risk should name the file if the script does. The others are correct. They should get no warning, and should not stop with their folder sent.
// project.txtar explains the format.
func TestUnsentFileWarnings(t *testing.T) {
	const casesOfEachKind, minNamed, maxWarned = 30, 6, 1
	testenv.Nightly(t)
	notShort(t)
	for _, probe := range []string{
		"gawk --version", "make --version", "sqlite3 --version", "gcc --version", "python3 -c 'import pandas'",
		"Rscript -e 'library(knitr)'", "gridctl parallel --local true ::: 1",
	} {
		if _, stderr, code := runAsAnalyst(t, t.TempDir(), probe); code != 0 {
			testenv.Missing(t, "%s failed (.ci/run lists Debian's packages): %s", probe, stderr)
		}
	}
	var incomplete, named, correct, warned, stopped atomic.Int32
	t.Run("cases", func(t *testing.T) {
		for _, c := range readUnsentCases(t, "python", "r", "shell", "awk", "c") {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				warnings, stops := c.run(t, withFlag("--send-folder=false", c.grid), c.unsent != "")
				verdict := "correct, no warning"
				if c.unsent != "" {
					incomplete.Add(1)
					verdict = "MISSED " + c.unsent
					if slices.ContainsFunc(warnings, c.namesUnsent) {
						named.Add(1)
						verdict = "named " + c.unsent
					}
				} else if correct.Add(1); len(warnings) > 0 {
					warned.Add(1)
					verdict = "FALSE WARNING"
				}
				t.Log(strings.Join(append([]string{fmt.Sprintf("%s: %s, stops: %t", c.name, verdict, stops)}, warnings...), "\n"))
				if c.unsent != "" {
					c.run(t, c.grid, false)
					if warnings, stops = c.run(t, withFlag("--send-folder", c.grid), false); stops != (c.unoffered != "") {
						t.Errorf("with the folder, the job stops: %t\n%s", stops, warnings)
					}
				} else if warnings, stops = c.run(t, withFlag("--send-folder", c.grid), false); stops {
					stopped.Add(1)
					t.Logf("%s: FALSE ALARM with the folder: %s", c.name, warnings)
				}
			})
		}
	})
	t.Logf("named %d of %d unsent paths, warned about %d of %d correct jobs, stopped %d with their folder",
		named.Load(), incomplete.Load(), warned.Load(), correct.Load(), stopped.Load())
	// Limiting the misses instead of the hits lets -run select single cases.
	if incomplete.Load()-named.Load() > casesOfEachKind-minNamed {
		t.Errorf("at least %d of %d unsent paths must be named", minNamed, casesOfEachKind)
	}
	if max(warned.Load(), stopped.Load()) > maxWarned {
		t.Errorf("at most %d of %d correct jobs may get a warning, or stop", maxWarned, casesOfEachKind)
	}
}

func withFlag(flag, script string) string {
	return strings.NewReplacer("gridctl parallel ", "gridctl parallel "+flag+" ", "gridctl run ", "gridctl run "+flag+" ").Replace(script)
}

// unsentCase is a job in its project folder. Most fields are keys of the format that project.txtar describes.
type unsentCase struct {
	name  string
	files fstest.MapFS

	unsent, unoffered, setup, direct, grid, results, exit, folder string
}

func readUnsentArchive(t *testing.T, name string) []txtar.File {
	t.Helper()
	archive, err := txtar.ParseFile(filepath.Join("testdata", "unsent", name+".txtar"))
	if err != nil {
		t.Fatal(err)
	}
	return archive.Files
}

func readUnsentCases(t *testing.T, languages ...string) (cases []*unsentCase) {
	t.Helper()
	common := readUnsentArchive(t, "project")
	for _, language := range languages {
		var c *unsentCase
		incomplete, correct := 0, 0
		for _, file := range readUnsentArchive(t, language) {
			name, startsCase := strings.CutPrefix(file.Name, "case ")
			if !startsCase {
				c.add(file)
				continue
			}
			c = &unsentCase{name: language + "-" + name, files: fstest.MapFS{}}
			c.add(common...)
			c.parseKeys(t, string(file.Data))
			cases = append(cases, c)
			if c.unsent != "" {
				incomplete++
			} else {
				correct++
			}
		}
		if incomplete != 6 || correct != 6 {
			t.Fatalf("%s has %d incomplete and %d correct jobs, want 6 of each", language, incomplete, correct)
		}
	}
	return cases
}

func (c *unsentCase) add(files ...txtar.File) {
	for _, file := range files {
		c.files[file.Name] = &fstest.MapFile{Data: file.Data}
		if strings.HasPrefix(string(file.Data), "#!") {
			c.files[file.Name].Mode = 0o755
		}
	}
}

func (c *unsentCase) parseKeys(t *testing.T, text string) {
	t.Helper()
	fields := map[string]*string{
		"unsent": &c.unsent, "setup": &c.setup, "direct": &c.direct, "grid": &c.grid, "results": &c.results, "exit": &c.exit,
		"folder": &c.folder, "unoffered": &c.unoffered,
	}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if fields[key] == nil {
			t.Fatalf("%s: unknown key in %q", c.name, line)
		}
		*fields[key] = value
	}
}

// namesUnsent reports whether a whole word of the warning is the unsent path. So data/a.csv does not name the folder data.
func (c *unsentCase) namesUnsent(warning string) bool {
	words := strings.FieldsFunc(warning, func(r rune) bool { return strings.ContainsRune(" ,;:()\"'", r) })
	for pattern := range strings.FieldsSeq(c.unsent) {
		for _, word := range words {
			if ok, _ := path.Match(path.Clean(pattern), path.Clean(word)); ok {
				return true
			}
		}
	}
	return false
}

// run runs the job in both ways, checks that the outputs differ only if the job lacks a path, and returns gridctl's warnings and risks.
func (c *unsentCase) run(t *testing.T, script string, lacksPath bool) (warnings []string, stops bool) {
	t.Helper()
	printResults := "for f in " + c.results + `; do echo "== $f"; cat "$f"; done`
	dir := c.newProject(t)
	want := mustRunAsAnalyst(t, dir, c.direct) + mustRunAsAnalyst(t, dir, printResults)
	if c.folder == "used" { // Outdate the results, or they would be equal even if the units returned none.
		mustRunAsAnalyst(t, dir, "for f in "+c.results+`; do echo outdated >>"$f"; done`)
	} else {
		dir = c.newProject(t)
	}

	if strings.HasPrefix(script, "gridctl run ") {
		script += " >&2; cat *-results/units/*/stdout"
	}
	got, stderr, code := runAsAnalyst(t, dir, script)
	_, risks, stops := strings.Cut(stderr, "the results may be wrong:\n")
	if stops && code == 1 {
		risks, _, _ = strings.Cut(risks, "\nhint: ")
		return append(warningsIn(stderr), strings.Split(risks, "\n")...), true
	}
	if code == 1 && strings.Contains(stderr, "may need files that are not sent") && !strings.Contains(script, "--send-folder") {
		return nil, true
	}
	wantCode := "0"
	if lacksPath {
		wantCode = cmp.Or(c.exit, wantCode)
	}
	if strconv.Itoa(code) != wantCode {
		t.Fatalf("%s: exit code %d, want %s\n%s", c.grid, code, wantCode, stderr)
	}
	if code == 0 {
		got += mustRunAsAnalyst(t, dir, printResults)
	}
	if differs := got != want; want == "" || differs != lacksPath {
		t.Fatalf("the outputs differ: %t, but the unsent path is %q\ndirect:\n%s\ngridctl:\n%s\n%s", differs, c.unsent, want, got, stderr)
	}
	return warningsIn(stderr), false
}

func warningsIn(stderr string) (warnings []string) {
	for line := range strings.Lines(stderr) {
		// gridctl may repeat its warnings at the end of a run.
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "warning: ") && !slices.Contains(warnings, line) {
			warnings = append(warnings, line)
		}
	}
	return warnings
}

func (c *unsentCase) newProject(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "project")
	if err := os.CopyFS(dir, c.files); err != nil {
		t.Fatal(err)
	}
	mustRunAsAnalyst(t, dir, `shopt -s nullglob; for f in *.c; do gcc -o "${f%.c}" "$f" -lm; done; `+c.setup)
	return dir
}

// runAsAnalyst runs a bash script in dir, with gridctl, the system's programs and an empty home folder.
func runAsAnalyst(t *testing.T, dir, script string) (stdout, stderr string, exitCode int) {
	t.Helper()
	gridctl, err := exec.LookPath("gridctl") // TestMain provides it.
	if err != nil {
		t.Fatal(err)
	}
	var out, messages strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &messages
	cmd.Env = []string{
		"PATH=" + filepath.Dir(gridctl) + ":/usr/bin:/bin", "HOME=" + t.TempDir(), "TMPDIR=" + os.TempDir(), "LC_ALL=C.UTF-8", "TZ=UTC",
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), messages.String(), cmd.ProcessState.ExitCode()
}

func mustRunAsAnalyst(t *testing.T, dir, script string) string {
	t.Helper()
	stdout, stderr, code := runAsAnalyst(t, dir, script)
	if code != 0 {
		t.Fatalf("%s: exit code %d\n%s", script, code, stderr)
	}
	return stdout
}
