package e2e_test

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/terminaltest"
	"idlegrid/jobs/testenv"
)

const folderQuestion = "[y/n/list]"

// quietReaders are projects whose script.py uses a default if it lacks a file. The first reads
// its file after five CPU-seconds, and in the second only one unit does. The third continues its earlier result.
var quietReaders = []struct {
	name, values string
	files        map[string]string
	output       string // a file that it writes, or ""
}{
	{"late", "1", map[string]string{"conf/rate.txt": "1.2", "script.py": `import pathlib, time
while time.process_time() < 5: pass
path = pathlib.Path("conf", "txt.etar"[::-1])
print(path.read_text() if path.exists() else 1)
`}, ""},
	{"rare", strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyz0123456789ABCD", ""), " "), map[string]string{"special/k.txt": "7", "script.py": `import pathlib, sys
path = pathlib.Path("special", sys.argv[1] + ".txt")
print(path.read_text() if path.exists() else 1)
`}, ""},
	{"tally", "sites/north.txt", map[string]string{"sites/north.txt": "5", "tally/north.json": "[40, 200]", "script.py": `import json, pathlib, sys
source = pathlib.Path(sys.argv[1])
target = pathlib.Path("tally", source.stem + ".json")
runs, total = json.loads(target.read_text()) if target.exists() else (0, 0)
target.write_text(json.dumps([runs + 1, total + int(source.read_text())]))
`}, "tally/north.json"},
}

func (g *grid) putAll(dir string, files map[string]string) {
	for name, text := range files {
		g.put(filepath.Join(g.path(dir), name), text)
	}
}

// onTerminal runs a bash script in a folder, answers the questions about the folder, and checks their number.
func (g *grid) onTerminal(dir, script string, questions int, answers ...string) string {
	g.t.Helper()
	cmd := exec.CommandContext(g.ctx, "bash", "-ec", script)
	cmd.Dir = g.path(dir)
	cmd.Env = append(os.Environ(), "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"), "TERM=xterm", "PYTHONPATH=", "MAKEFLAGS=",
		"MAKELEVEL=", "GRID_SEND_FOLDER=", "PATH="+filepath.Dir(g.program("gridctl"))+":"+os.Getenv("PATH"))
	var replies []terminaltest.Reply
	for _, answer := range answers {
		replies = append(replies, terminaltest.Reply{After: folderQuestion, Text: answer + "\n"})
	}
	seen := terminaltest.Run(g.t, cmd, replies...)
	if got := strings.Count(seen, folderQuestion); got != questions {
		g.t.Errorf("%s: %d questions, expected %d:\n%s", script, got, questions, seen)
	}
	return seen
}

func TestOneYesGivesTheAnswerOfADirectRun(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g, password := nativeGrid(t, 2), canaries{"password": "planted-hunter2", "sent file": "planted-note"}
	for _, c := range quietReaders {
		g.putAll(c.name, c.files)
		g.putAll(c.name+"-direct", c.files)
		secret := password["password"]
		g.putAll(c.name, map[string]string{
			".env": "A=" + secret, "db.yaml": "password: " + secret, "lib/db.sh": "PGPASSWORD=" + secret, "credentials.json": secret,
			"../outside": secret, "note.txt": password["sent file"],
		})
		show := "; cat out.txt " + c.output + " >seen.log"
		direct := "for value in " + c.values + "; do /usr/bin/python3 script.py $value; done >out.txt" + show
		onGrid := "gridctl parallel --replace /usr/bin/python3 script.py ::: " + c.values + " >out.txt"
		lines := []string{"ln -s .env a.txt; ln -s ../outside b.txt; " + onGrid + show}
		if c.output != "" { // The yes also holds without a terminal.
			lines = append(lines, onGrid+" </dev/null"+show)
		}
		for run, line := range lines {
			g.onTerminal(c.name+"-direct", direct, 0)
			seen := g.onTerminal(c.name, line, 1-run, []string{"y"}[run:]...)
			if got, want := g.read(c.name+"/seen.log"), g.read(c.name+"-direct/seen.log"); got != want {
				t.Errorf("%s, run %d: got %q, expected %q\n%s", c.name, run, got, want, seen)
			}
		}
	}
	found := map[string]string{}
	for _, d := range append(g.agents, g.coordinator) {
		d.stop() // A live sandbox has a folder that only root can list.
		g.put(filepath.Join(d.state+"-tmp", "empty"), "")
		g.findCanaries(found, password, d)
	}
	if found["password"] != "" || found["sent file"] == "" {
		t.Errorf("the PCs' disks have %q", found)
	}
}

// TestSilenceEndsTheCommand leaves the question unanswered, and so takes its 30 s.
func TestSilenceEndsTheCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 1)
	g.putAll("project", map[string]string{"run.sh": "echo ran", "rate": ""})
	seen := g.onTerminal("project", "gridctl parallel sh run.sh ::: 1 || echo exit code $?; gridctl status -o json", 2, "")
	if !strings.Contains(seen, "not sent: rate\nhint: to send them") || !strings.Contains(seen, "exit code 1") || strings.Contains(seen, `"parallel"`) {
		t.Errorf("got:\n%s", seen)
	}
}

func TestAYesLastsForARunOfMake(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 1)
	const read = `for name in $(echo $1 | rev); do cat $name; done`
	g.putAll("project", map[string]string{"a.sh": read, "b.sh": read, "rate": "first\n", "Makefile": "all: t1 t2 t3\n" +
		"\t@echo second >made\n\t@gridctl parallel sh b.sh ::: edam\nt%:\n\t@gridctl parallel sh a.sh ::: etar\n"})
	if seen := g.onTerminal("project", "make -j3", 1, "y"); strings.Count(seen, "first\n") != 3 || !strings.Contains(seen, "second\n") {
		t.Errorf("got:\n%s", seen)
	}
	if seen := g.onTerminal("project", "touch later; make </dev/null || echo refused", 0); !strings.Contains(seen, "refused") {
		t.Errorf("the next run has sent a new file:\n%s", seen)
	}
}

func TestQuestionsOfSubmitAndPython(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	python, pkg := pythonAndPackage(t)
	g := nativeGridOf(patientGrid(t, 3*patience), 1)
	g.putAll("yaml", map[string]string{"job.yaml": "name: rate\ncommand: sh run.sh\nunits: 1\n", "run.sh": "cat r?te || echo default; date >out", "rate": "sent\n"})
	g.putAll("python", map[string]string{"rate": "sent\n", "main.py": `import idlegrid, pathlib
def read(n): return next((path.read_text() for path in pathlib.Path().glob("r?te")), "default")
with idlegrid.Executor(accept_risks="missing:r?te") as grid: rates = list(grid.map(read, [1]))
print(*rates)  # On a slow machine, a progress line is on the screen until here.
`})
	const submit = "gridctl submit job.yaml --wait --replace --collect . && cat rate-results/units/*/stdout"
	script := "PYTHONPATH=" + pkg + " " + python + " main.py"
	for _, step := range []struct {
		dir, line string
		answers   []string
		want      string
	}{
		{"yaml", submit, []string{"list", "y"}, "rate (5 bytes)"},
		{"yaml", "exec </dev/null; " + submit, nil, "3 files"}, // The yes covers the output.
		{"yaml", "date >>out; " + submit, []string{"", "y"}, "is not sent: out\n"},
		{"yaml", strings.Replace(submit, "--wait", "--wait --send-folder=false --accept-risk 'missing:r?te'", 1), nil, "default\n"},
		{"python", script + " </dev/null || true", nil, "GridError: the calls were not sent"},
		{"python", script, []string{"n"}, "default\n"},
		{"python", script, nil, "default\n"},
		{"python", "gridctl forget-answers --all; " + script, []string{"y"}, "1 more file here (5 bytes) is not sent: rate\n"},
		{"python", script + " </dev/null", nil, "sent\n"},
	} {
		if seen := g.onTerminal(step.dir, step.line, len(step.answers), step.answers...); !strings.Contains(seen, step.want) {
			t.Errorf("%s: expected %q in:\n%s", step.line, step.want, seen)
		}
	}
}

// sendFolderFromCmd answers the question in a console of cmd.exe, after an answer that is typed too early.
func (w wineLaptop) sendFolderFromCmd() {
	for _, c := range quietReaders {
		w.putAll(c.name, c.files)
		w.putAll(c.name+"-direct", c.files)
		values := strings.ReplaceAll(c.values, "/", `\`)
		w.put(w.path("direct.bat"), "@echo off\r\nfor %%v in ("+values+") do python script.py %%v\r\n")
		w.put(w.path(c.name+"-direct", "out.txt"), w.output(w.in(c.name+"-direct", "cmd", "/c", `T:\direct.bat`)))
		// Wine's console reads the terminal only after a program has asked for input. Without pause, the early answer could arrive late.
		w.put(w.path("lines.bat"), "@echo off\r\npause >nul\r\n"+
			"gridctl parallel --replace python script.py ::: "+values+" >out.txt\r\nexit %errorlevel%\r\n")
		cmd := w.windows("cmd", "/c", `T:\lines.bat`)
		cmd.Dir, cmd.Env = w.path(c.name), slices.Concat(w.in(c.name).Env, []string{"TERM=xterm", "GRID_SEND_FOLDER="})
		seen := terminaltest.Run(w.t, cmd, terminaltest.Reply{Text: " n\r"}, terminaltest.Reply{After: folderQuestion, Text: "yx\x7f\r"})
		name := cmp.Or(c.output, "out.txt")
		if got, want := w.read(c.name+"/"+name), strings.ReplaceAll(w.read(c.name+"-direct/"+name), "\r", ""); got != want || strings.Contains(seen, "out.txt") {
			w.t.Errorf("%s: got %q, expected %q\n%s", c.name, got, want, seen)
		}
	}
}

// BenchmarkFiguresWholeFolder compares one unit of 8 s with a direct run, with and without a file that stays at home.
func BenchmarkFiguresWholeFolder(b *testing.B) {
	g, f := nativeGrid(b, 1), &figures{}
	g.putAll("project", map[string]string{"rate.txt": "1", "busy.py": "import time\nwhile time.process_time() < 8: pass\n"})
	lines := map[string]string{
		"direct":       "/usr/bin/python3 busy.py 1",
		"whole folder": "gridctl parallel --send-folder /usr/bin/python3 busy.py ::: 1",
		"declined":     "gridctl parallel --send-folder=false /usr/bin/python3 busy.py ::: 1",
	}
	seconds := map[string][]float64{}
	for range benchRounds(b, 3) {
		for name, line := range lines {
			seconds[name] = append(seconds[name], timed(func() { g.asSubmitter(0, "bash", "-c", line) }))
		}
	}
	for _, name := range []string{"whole folder", "declined"} {
		f.add("time of one unit of 8 s, relative to a direct run: "+name, "%.2f", middle(seconds[name])/middle(seconds["direct"]))
	}
	f.print()
}

func TestReleasedAgentsGetTheFolder(t *testing.T) {
	testenv.Nightly(t)
	g := nativeGridOf(releasedGrid(t, 0), 1)
	g.upgrade() // Only gridctl is new.
	g.putAll("project", map[string]string{"conf/rate": "1.2\n", "a/b/c/.keep": "", "run.sh": "cat c*/r*; ls -d a/*/*"})
	if out := g.inProject(0, "parallel", "--send-folder", "sh", "run.sh", ":::", "1"); out.stdout != "1.2\na/b/c\n" {
		t.Errorf("got %q\n%s", out.stdout, out.stderr)
	}
}
