package sandbox_test

import (
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

const systemPython = "/usr/bin/python3"

// listNewFiles returns a unit that creates files out of order, and lists them in Python.
func listNewFiles(python string) *executor.Unit {
	return shell(`touch /tmp/{c,_,a,F,B,e,d}; ` + python + ` -c 'import os; print(*os.listdir("/tmp"))' 2>&1`)
}

const newFilesInOrder = "a B c d e F _\n"

func TestPythonListsEveryFolderInOrder(t *testing.T) {
	needPython(t)
	p, prog := newPool(t, executor.Options{}), program(input(t, "src/sitecustomize.py", "print('customized')"))
	for _, python := range []string{systemPython, systemPython + " -I", "env -i " + systemPython} {
		expect(t, p, prog, listNewFiles(python), newFilesInOrder)
	}
	expect(t, p, prog, listNewFiles("PYTHONPATH=src "+systemPython), "customized\n"+newFilesInOrder)
	u := listNewFiles(systemPython)
	u.Env = []manifest.EnvVar{{Name: "PYTHONPATH", Value: "src"}}
	expect(t, p, prog, u, "customized\n"+newFilesInOrder)
}

func TestPythonOfAnEnvironmentListsInOrder(t *testing.T) {
	needPython(t)
	// A virtual environment stands in for conda's Python. It does not use the machine's site-packages.
	prog := packagedProgram(t, systemPython+` -m venv --without-pip /env && cd /env/lib && mkdir python3.98 && ln -s /tmp python3.98/site-packages`)
	p := newPool(t, executor.Options{Environments: t.TempDir()})
	expect(t, p, prog, listNewFiles("/env/bin/python"), newFilesInOrder)
	expect(t, p, prog, shell("find /env/lib -type d -writable"), "")
}

func TestPythonThatCannotListInOrderIsLogged(t *testing.T) {
	onSmallDisk(t, func(t *testing.T, dir string) { // for its mount namespace
		// The kernel refuses an overlay on a folder that has a mount below it.
		const sitePackages = "/usr/local/lib/python3.99/site-packages"
		must(t, unix.Mount("tmpfs", "/usr/local", "tmpfs", 0, ""))
		must(t, os.MkdirAll(sitePackages+"/mounted", 0o700))
		must(t, unix.Mount("tmpfs", sitePackages+"/mounted", "tmpfs", 0, ""))
		var log strings.Builder
		p := executor.NewPool(executor.Options{Scratch: dir, Log: slog.New(slog.NewTextHandler(&log, nil))})
		expect(t, p, program(), command("true"), "")
		p.Close()
		if !strings.Contains(log.String(), "mount an overlay on "+sitePackages) {
			t.Errorf("log: %s", &log)
		}
	})
}

func TestStoppedPythonLosesNoOutput(t *testing.T) {
	needPython(t)
	p := newPool(t, executor.Options{})
	for _, write := range []string{
		`print("x" * 3999999)`, `sys.stderr.write("x" * 4000000)`, `sys.stdout.buffer.write(array.array("d", [1] * 500000))`,
	} {
		// After the first byte, Python is inside a write that cannot end before wc starts.
		expect(t, p, program(), shell(`mkfifo pipe; `+systemPython+` -c 'import array, sys; `+write+`' &>pipe &
			exec <pipe; dd bs=1 count=1 &>/dev/null
			kill -STOP $!; until grep -q stopped /proc/$!/status; do sleep 0.01; done; kill -CONT $!
			wc -c`), "3999999\n")
	}
}

func needPython(t testing.TB) {
	if err := exec.Command("/usr/bin/python3", "-c", "import os").Run(); err != nil {
		testenv.Missing(t, "/usr/bin/python3: %v", err)
	}
}
