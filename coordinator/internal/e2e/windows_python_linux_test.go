package e2e_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestWindowsSubmitter uses the Python package and one-line jobs on Windows, with Linux agents. They share the laptop, which is slow to set up.
func TestWindowsSubmitter(t *testing.T) {
	w := newWineLaptop(t, "pandas", "joblib")
	w.runFirstPythonExample()

	w.copyFolder(pythonTests, w.path("tests"))
	// Wine takes the system's time zone from TZ. Python must not see the variable, which has another syntax on Windows.
	compare := w.in("tests", "cmd", "/c", "set TZ=&& python -m unittest -v on_grid.from_windows")
	compare.Env = append(compare.Env, "TZ=Europe/Berlin")
	w.expect(0, compare)

	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		w.interruptPython(signal)
	}
	w.expect(0, w.in(".", "python", "-c", "import idlegrid; idlegrid.forget('endless')"))
	if live := w.liveJobs(); len(live) > 0 {
		t.Errorf("jobs after forget: %+v", live)
	}
	w.submitFromShells()
	w.resumeInCmd()
	w.sendFolderFromCmd()
}

// TestWindowsPythonPackage runs the package's own tests in Windows Python. Their units run there too.
func TestWindowsPythonPackage(t *testing.T) {
	if testing.Short() {
		t.Skip("run by make windows-test, without -short")
	}
	w := newWineLaptop(t, "pandas", "joblib", "dask-core", "jinja2")
	w.copyFolder(filepath.Dir(pythonTests), w.path("source")) // One test reads the source beside it.
	for _, module := range pythonTestModules(t) {
		t.Run(module, func(t *testing.T) {
			cmd := w.in("source/tests", "python", "run_without.py", module, "scipy", "sklearn", "pyarrow", "matplotlib", "distributed")
			out, err := cmd.CombinedOutput()
			if t.Log(string(out)); err != nil {
				t.Error(err)
			}
		})
	}
}

// liveJobs returns those of the laptop's own login.
func (w wineLaptop) liveJobs() []pythonJob {
	return slices.DeleteFunc(w.parseJobs(w.output(w.in(".", "gridctl", "status", "-o", "json"))), pythonJob.hasEnded)
}

const endlessCalls = `import time, idlegrid
with idlegrid.Executor() as grid:
    grid.map(time.sleep, [3000], name="endless")
    grid.submit(time.sleep, 3000).result()
`

// interruptPython checks that only a named map survives its script. Wine turns SIGINT into Ctrl-C.
func (w wineLaptop) interruptPython(signal syscall.Signal) {
	w.put(w.path("endless.py"), endlessCalls)
	python := w.in(".")
	python.Path, python.Args = w.script, w.windows(`C:\Python\python.exe`, "endless.py").Args // without a shell, which would get the signal
	python.Stdout, python.Stderr, python.WaitDelay = w.t.Output(), w.t.Output(), time.Second
	w.spawn(python)
	w.until("a named and an unnamed job are live", func() bool { return len(w.liveJobs()) == 2 })
	if err := python.Process.Signal(signal); err != nil {
		w.t.Fatal(err)
	}
	w.until("only the named job is live after "+signal.String(), func() bool {
		live := w.liveJobs()
		return len(live) == 1 && strings.HasPrefix(live[0].Name, "endless-")
	})
}

// runFirstPythonExample takes the script, the command and its output from python-calls.md.
func (w wineLaptop) runFirstPythonExample() {
	text, err := os.ReadFile(moduleRoot + "/deploy/docs/guide/python-calls.md")
	if err != nil {
		w.t.Fatal(err)
	}
	page, err := parseManualPage(string(text))
	if err != nil || len(page.commands) == 0 {
		w.t.Fatalf("found no commands in python-calls.md: %v", err)
	}
	w.copyFolder(filepath.Join(examples, "delays", "data"), w.path("page", "data"))
	for name, content := range page.files {
		w.put(w.path("page", name), content)
	}
	command := page.commands[0]
	cmd := w.in("page", "cmd", "/c", command.line)
	output := strings.ReplaceAll(w.output(cmd), "\r\n", "\n")
	if err := command.checkOutput(output); err != nil || cmd.ProcessState.ExitCode() != command.exitCode {
		w.t.Errorf("> %s\n%s%v, %v", command.line, output, cmd.ProcessState, err)
	}
}
