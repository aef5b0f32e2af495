package e2e_test

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

const (
	markSeed     = 1
	markedThings = "$PASSWORD $RATE .env .git/config data/a.csv data/b.csv done/x hr/staff.csv notes.txt pay.csv private/plan.txt server.key " +
		"sort/x src/shop/__init__.py src/shop/credentials.json survey/all.csv survey/private/names.csv token.json"

	markedShell = `parallel() { gridctl parallel "$@"; }
submit() { printf 'name: marks\ncommand: "true"\nunits: 1\n%s\n' "$1" | gridctl submit -f - --wait "${@:2}"; }
`
	markedPython = `import argparse, collections, functools, os, pathlib, sys, idlegrid
def call(*args, **options):
    with idlegrid.Executor(**options) as grid:
        grid.submit(*args).result()
`
)

var (
	placeholder  = regexp.MustCompile(`\bWORD\b`)
	anyMark      = regexp.MustCompile(`MARK[0-9a-f]{16}`)
	summaryLine  = regexp.MustCompile(`(?m)^(idlegrid: )?sending .*all machines of the grid.*$`)
	warningLine  = regexp.MustCompile(`(?m)^.*([wW]arning|note): .*\n`)
	progressLine = regexp.MustCompile(`(?m)^(\d+ of \d+ units?, |solving |downloading |uploading|reading the job's files|packing small files).*\n`)
)

// markedRun is one line of testdata/marks.txt, which has run in a project of its own.
type markedRun struct {
	line, stderr string
	expected     []string
	marks        map[string]string // by file or $variable
}

// TestNothingLeavesUnnamed plants a mark in each file and variable of a project, runs jobs there, and searches the grid's disks.
func TestNothingLeavesUnnamed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pythonWithWheel(t)
	g, random := nativeGridOf(patientGrid(t, 3*patience), 1), rand.New(rand.NewPCG(markSeed, 0))
	cases, err := os.ReadFile("testdata/marks.txt")
	if err != nil {
		t.Fatal(err)
	}
	var runs []markedRun
	for line := range strings.Lines(string(cases)) {
		if !strings.HasPrefix(line, "#") {
			runs = append(runs, g.runMarked(t, random, line))
		}
	}
	if len(runs) < 60 {
		t.Fatalf("only %d cases", len(runs))
	}
	found := marksBelow(t, g.coordinator.state, g.agents[0].state)
	for _, r := range runs {
		if problems := r.check(found); len(problems) > 0 {
			t.Errorf("%s: %s\n%s", r.line, strings.Join(problems, "; "), r.stderr)
		}
	}
}

func (g *grid) runMarked(t *testing.T, random *rand.Rand, line string) markedRun {
	words := strings.Fields(".env hr private pay.csv server.key token.json hr/staff.csv")
	command, expected, _ := strings.Cut(placeholder.ReplaceAllLiteralString(line, words[random.IntN(len(words))]), " =>")
	r, dir := markedRun{line: command, expected: strings.Fields(expected), marks: map[string]string{}}, t.TempDir()
	exports := fmt.Sprintf("export GRID_CONFIG=%q XDG_CACHE_HOME=%q PATH=%q", g.path(g.submitter), g.path("cache"),
		filepath.Dir(g.program("gridctl"))+":/usr/bin:"+os.Getenv("PATH"))
	for thing := range strings.FieldsSeq(markedThings) {
		r.marks[thing] = fmt.Sprintf("MARK%016x", random.Uint64())
		if variable, isVariable := strings.CutPrefix(thing, "$"); isVariable {
			exports += " " + variable + "=" + r.marks[thing]
		} else {
			g.put(filepath.Join(dir, thing), "# "+r.marks[thing]+"\n")
		}
	}
	if script, isPython := strings.CutPrefix(command, "python: "); isPython {
		g.put(filepath.Join(dir, "script.py"), markedPython+script)
		command = fmt.Sprintf("PYTHONPATH= %q script.py", pythonWithWheel(t))
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(g.ctx, "bash", "-c", exports+"\n"+markedShell+command)
	if cmd.Dir, cmd.Stderr = dir, &stderr; (cmd.Run() != nil) != r.mustBeRefused() {
		t.Errorf("%s: %s\n%s", r.line, cmd.ProcessState, &stderr)
	}
	r.stderr = stderr.String()
	return r
}

func (r markedRun) mustBeRefused() bool { return slices.Contains(r.expected, "REFUSED") }

// check compares the marks that have reached the grid with the expected ones, and with the run's messages.
func (r markedRun) check(found map[string]bool) (problems []string) {
	summary := summaryLine.FindString(r.stderr)
	warnings := strings.Join(warningLine.FindAllString(r.stderr, -1), "")
	for thing, mark := range r.marks {
		name := strings.TrimPrefix(thing, "$")
		if strings.HasPrefix(r.line, "python:") { // It sends a package without the folder around it.
			name = strings.TrimPrefix(name, "src/")
		}
		top, _, _ := strings.Cut(name, "/")
		isInside := slices.Contains(r.expected, "+"+thing)
		switch isListed := slices.Contains(r.expected, thing); {
		case found[mark] != (isListed || isInside):
			problems = append(problems, fmt.Sprintf("%s is on the grid: %t", thing, found[mark]))
		case isListed && !strings.Contains(summary, " "+name) && !strings.Contains(summary, " "+top+"/ ("):
			problems = append(problems, "the summary lacks "+thing)
		}
	}
	if r.mustBeRefused() && !strings.Contains(r.stderr, "may be private") {
		problems = append(problems, "the refusal lacks its reason")
	}
	if (summary == "") != r.mustBeRefused() || anyMark.MatchString(r.stderr) {
		problems = append(problems, "the messages lack a summary, or show a mark")
	}
	if strings.HasPrefix(r.line, "parallel") && warnings == "" && ownLines(r.stderr) > 4 {
		problems = append(problems, "a clean one-liner has printed more than four lines")
	}
	return problems
}

// ownLines counts gridctl's messages, apart from progress.
func ownLines(stderr string) int {
	return strings.Count(progressLine.ReplaceAllString(stderr, ""), "\n")
}

func marksBelow(t *testing.T, roots ...string) map[string]bool {
	found := map[string]bool{}
	for _, root := range roots {
		if err := filepath.WalkDir(root, func(name string, e fs.DirEntry, err error) error {
			var data []byte
			if err == nil && e.Type().IsRegular() {
				data, err = os.ReadFile(name)
			}
			for _, mark := range anyMark.FindAll(data, -1) {
				found[string(mark)] = true
			}
			if errors.Is(err, fs.ErrNotExist) { // The daemon has just removed it.
				return nil
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	return found
}
