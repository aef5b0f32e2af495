package executor_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs/testenv"
)

func textInput(t testing.TB, path, text string) executor.File {
	source := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(source, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return executor.File{Path: path, Source: source, Size: int64(len(text))}
}

func pathsProgram(t *testing.T, flags ...string) *executor.Program {
	if _, err := exec.LookPath("clang"); err != nil {
		testenv.Missing(t, "clang is not installed")
	}
	prog := compiled(t, "testdata/paths/paths.c", flags, false)
	prog.Inputs = []executor.File{textInput(t, "data/n", "1,2")}
	return prog
}

// expectFiles compares a unit's standard output and files, or the beginning of its error output and failure.
func expectFiles(t *testing.T, p *executor.Pool, prog *executor.Program, u *executor.Unit, want string) executor.Result {
	t.Helper()
	r := mustRun(t, p, prog, u)
	files := map[string]string{}
	for _, f := range r.Outcome.Files {
		files[f.Path] = string(f.Data)
	}
	got := string(r.Outcome.Stdout) + strings.TrimPrefix(fmt.Sprint(files), "map")
	if r.Failure.Failed() {
		got = string(r.Outcome.Stderr) + r.Failure.Text
	}
	if !strings.HasPrefix(got, want) {
		t.Errorf("%v: got %q, want %q", u.Args, got, want)
	}
	return r
}

func TestOrdinaryPathsInC(t *testing.T) {
	p, prog := newPool(t, 1), pathsProgram(t)
	for args, want := range map[string]string{
		"":                                       "before[sum:3]",
		"data/n /tmp/a /tmp/a output.txt":        "[output.txt:3]",
		"./data/n data/m data/m ./out/a":         "[a:3 data/m:2]",
		"data/n /dev/null /dev/null /dev/stdout": "1[]",
		"/tmp/a b":                               "/tmp/a: No such file",
		"/in/data/n data/n data/n a /in/data/n b": "[a:3 b:2 data/n:2]",
		"/dev/null /in/new":                       "/in/new: Read-only",
		"data/n a data/n /out/a":                  "the program wrote a both in /out and",
		"data/n data/m data/n /out/data":          "the program wrote data both in /out and",
	} {
		expectFiles(t, p, prog, unit(strings.Fields(args)...), want)
	}
	narrowed := *prog
	narrowed.Outputs = []string{"**/*.txt"}
	expectFiles(t, p, &narrowed, unit("data/n", "a", "a", "/out/a", "a", "data/b.txt", "a", "/out/c.txt"), "[c.txt:3 data/b.txt:3]")
}

func TestInspectCProgram(t *testing.T) {
	for flags, want := range map[string]bool{"": true, "-DSTEPS -mexec-model=reactor -Wl,--stack-first": false} {
		wasm, _ := os.ReadFile(pathsProgram(t, strings.Fields(flags)...).Path)
		if s, err := executor.Inspect(wasm); err != nil || strings.Contains(s.Warning, "--stack-first") != want {
			t.Errorf("%q: got %+v, %v", flags, s, err)
		}
	}
}

func TestOrdinaryPathsInGo(t *testing.T) {
	u := unit("write", "input.csv", "output/a", "../out/b", "/tmp/c/d", "/dev/null", "data/m")
	u.Inputs = []executor.File{textInput(t, "data/n", "")}
	expectFiles(t, newPool(t, 1), goGuest(t), u,
		"[b:content of ../out/b data/m:content of data/m input.csv:content of input.csv output/a:content of output/a]")
}

func TestWasmUnitsSeeOnlyTheirOwnInputs(t *testing.T) {
	p, prog := newPool(t, 1), pathsProgram(t)
	prog.Stdin = textInput(t, "", "20").Source
	u := unit("data/own", "a", "/in/data/own", "b", "data/n", "c", "/dev/stdin", "d")
	u.Inputs, u.Stdin = []executor.File{textInput(t, "data/own", "7")}, textInput(t, "", "10").Source
	expectFiles(t, p, prog, u, "[a:8 b:8 c:2 d:11]")
	expectFiles(t, p, prog, unit("data/own", "a"), "data/own: No such file")
	expectFiles(t, p, prog, unit("/dev/stdin", "a"), "[a:21]")
	os.Remove(u.Inputs[0].Source)
	if r, err := p.Run(t.Context(), prog, u); err == nil {
		t.Errorf("a missing source is the machine's fault, but the unit ended with %v", r.Failure)
	}
}

func TestWorkingFilesAndErrorOutputSurviveACheckpoint(t *testing.T) {
	prog, u := pathsProgram(t, "-DSTEPS", "-mexec-model=reactor"), unit()
	u.Resume = evicted(t, prog, *u, 2)
	r := expectFiles(t, newPool(t, 1), prog, u, "[data/even:20001 early:2 late:3]")
	if got := string(r.Outcome.Stderr); !strings.Contains(got, "[cut here") || !strings.HasSuffix(got, " 1499\n") {
		t.Errorf("standard error has %d bytes and ends in %q", len(got), tail(r.Outcome.Stderr))
	}
}
