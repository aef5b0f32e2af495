package results

import (
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

var missingProgramsByMessage = map[string]string{
	"run.sh: line 1: python: command not found\n":                              "python",
	"environment: score: command not found":                                    "score",
	"bash: g++: command not found":                                             "g++",
	"50% donerun.sh: 12: gmx: not found\nrun.sh: 13: gmx: not found\n":         "gmx",
	"sh: 1: sh: 1: a: not found\n":                                             "a",
	"/usr/bin/env: ‘python’: No such file or directory":                        "python",
	"bash: ./fit: /usr/bin/python: bad interpreter: No such file or directory": "/usr/bin/python",
	"bash: line 1: ./fit: cannot execute: required file not found":             "./fit",
	"'python' is not recognized as an internal or external command,\r\n":       "python",
	`'"C:\Program Files\R\R.exe"' is not recognized as an internal`:            `C:\Program Files\R\R.exe`,
	"gmx : The term 'gmx' is not recognized as the name of a cmdlet":           "gmx",
	`Der Befehl "gmx" ist entweder falsch geschrieben oder`:                    "gmx",
	"'gmx' n'est pas reconnu en tant que commande interne":                     "gmx",
	`"gmx" no se reconoce como un comando interno o externo,`:                  "gmx", //nolint:misspell // It is Spanish.

	"warning: gene: not found":                                 "",
	"'abc' is not recognized as a date":                        "",
	"cat: env: No such file or directory":                      "",
	"run.sh: line 2: $'\\r': command not found":                "",
	"sh: 1: \x1b[2J: not found":                                "",
	"sh: 1: a\u202eb: not found":                               "",
	"sh: 1: " + strings.Repeat("x", maxLeadIn) + ": not found": "",
}

func TestMissingPrograms(t *testing.T) {
	for stderr, want := range missingProgramsByMessage {
		if got := strings.Join(MissingPrograms([]byte(stderr)), ","); got != want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}

func TestMissingProgramsOfRealShells(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test needs Linux's shells and wrappers")
	}
	for want, scripts := range map[string][]string{
		"absent": {
			"absent 1", "echo | absent | cat", "x=$(absent)", "(exec absent)", "eval absent", "f() { absent; }; f", "command absent",
			"env A=1 absent", "timeout 9 absent", "nice absent", "nohup absent", "stdbuf -oL absent", "echo 1 | xargs absent",
		},
		"./absent":             {"./absent"},
		"/opt/absent-1.0/tool": {"/opt/absent-1.0/tool"},
		".venv/bin/python3.12": {".venv/bin/python3.12 fit.py"},
		"": {
			"command -v absent", "command -V absent", "type absent", "hash absent", "absent 2>/dev/null",
			"cat absent", "cat <./absent.txt", "echo >absent/out", "cd ./absent", "(. .venv/bin/activate)",
		},
	} {
		for _, script := range scripts {
			for _, shell := range []string{"sh", "bash"} {
				cmd := exec.CommandContext(t.Context(), shell, "-c", script+"; true", "run.sh")
				cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8"}
				output, err := cmd.CombinedOutput()
				if got := strings.Join(MissingPrograms(output), ","); got != want || err != nil {
					t.Errorf("%s -c %q printed %q: got %q, %v, want %q", shell, script, output, got, err, want)
				}
			}
		}
	}
}

func TestNoticesCountMissingPrograms(t *testing.T) {
	const message = "run.sh: 1: %v: not found\n"
	python, many := fmt.Sprintf(message, "python"), ""
	for _, name := range "abcdefg" {
		many += fmt.Sprintf(message, string(name))
	}
	f := open(t, t.TempDir(), squares)
	for unit, stderr := range []string{"", python + strings.Repeat("log\n", maxStderrTail), many, python + python} {
		put(t, f, uint64(unit), Result{Status: ledger.Accepted, Outcome: record.Outcome{Stderr: []byte(stderr)}})
	}
	want := []Notice{{2, 1, "python", false}, {1, 2, "a", false}, {1, 2, "b", false}, {1, 2, "c", false}, {1, 2, "d", false}}
	if got, err := f.Notices(); !slices.Equal(got.MissingPrograms, want) || err != nil {
		t.Errorf("the folder has %+v, %v", got, err)
	}
}

func FuzzMissingPrograms(f *testing.F) {
	for stderr := range missingProgramsByMessage {
		f.Add(stderr)
	}
	f.Fuzz(func(t *testing.T, stderr string) {
		programs := MissingPrograms([]byte(stderr))
		for i, name := range programs {
			isText := utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == '"' })
			if !isText || name == "" || len(name) > maxLeadIn || !strings.Contains(stderr, name) || i >= maxMissingPrograms || slices.Index(programs, name) != i {
				t.Errorf("got %q", programs)
			}
		}
	})
}

func BenchmarkMissingPrograms(b *testing.B) {
	for name, line := range map[string]string{"log": "step 12: the loss is 0.25 and falling\n", "errors": "cat: data/a.txt: No such file or directory\n"} {
		stderr := []byte(strings.Repeat(line, 1<<20/len(line)))
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				MissingPrograms(stderr)
			}
		})
	}
}
