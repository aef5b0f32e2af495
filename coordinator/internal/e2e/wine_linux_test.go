package e2e_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	installedAgent = `C:\Program Files\idlegrid\gridagent.exe`
	moduleRoot     = "../../.."
)

// winePC is a Windows PC with a screen, simulated by wine and Xvfb.
type winePC struct {
	*grid
	script, prefix, display string
	service                 *daemon // wine's service manager starts it
	moves                   int
	env                     []string // additional variables of its programs
}

func newWinePC(g *grid) *winePC {
	script, err := filepath.Abs(moduleRoot + "/deploy/test/wine.sh")
	if err != nil {
		g.t.Fatal(err)
	}
	w := &winePC{grid: g, script: script, prefix: g.path("wine")}
	w.display = ":" + g.background(exec.Command("Xvfb", "-displayfd", "1", "-nolisten", "tcp", "-noreset"))
	w.service = &daemon{g: g, name: "windows", state: w.drive("ProgramData/idlegrid/agent")}
	g.t.Cleanup(func() {
		if out, err := exec.Command(script, "stop", w.prefix).CombinedOutput(); err != nil {
			g.t.Errorf("stop wine: %v\n%s", err, out)
		}
		if text, err := os.ReadFile(filepath.Join(w.service.state, "gridagent.log")); g.t.Failed() && !os.IsNotExist(err) {
			g.t.Logf("the log of the Windows service (%v):\n%s", err, text[max(0, len(text)-logTail):])
		}
	})
	w.expect(0, w.command(script, "start", w.prefix))
	// The test's folder gets a drive letter, because wine hides /dev, and with it /dev/shm.
	if err := os.Symlink(g.dir, filepath.Join(w.prefix, "dosdevices", "t:")); err != nil {
		g.t.Fatal(err)
	}
	return w
}

func (w *winePC) drive(path string) string { return filepath.Join(w.prefix, "drive_c", path) }

func (w *winePC) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(w.ctx, name, args...)
	cmd.Dir, cmd.Env = w.dir, slices.Concat(os.Environ(), []string{"DISPLAY=" + w.display, "GRID_CONFIG=", "GRID_SERVICE=1"}, w.env)
	return cmd
}

func (w *winePC) windows(args ...string) *exec.Cmd {
	return w.command(w.script, append([]string{"run", w.prefix}, args...)...)
}

// useOwnRuntime makes a program load Microsoft's C and C++ libraries from its packages. numpy and micromamba fail with wine's.
func (w *winePC) useOwnRuntime(program string) {
	for _, library := range []string{"ucrtbase", "msvcp140"} {
		w.expect(0, w.windows("reg", "add", `HKCU\Software\Wine\AppDefaults\`+program+`\DllOverrides`, "/v", library, "/d", "native,builtin"))
	}
}

// output runs a command and returns all that it wrote. It uses a file, because wine's own processes keep pipes open.
func (w *winePC) output(cmd *exec.Cmd) string {
	w.t.Helper()
	file, err := os.CreateTemp(w.dir, "output-")
	if err != nil {
		w.t.Fatal(err)
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Run(); cmd.ProcessState == nil {
		w.t.Fatalf("%v: %v", cmd.Args, err)
	}
	return w.read(filepath.Base(file.Name()))
}

// expect runs a command that must exit with code and write the texts.
func (w *winePC) expect(code int, cmd *exec.Cmd, texts ...string) {
	w.t.Helper()
	out := w.output(cmd)
	if cmd.ProcessState.ExitCode() != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		w.fatalf("%v: %v, want exit code %d and %q\n%s", cmd.Args, cmd.ProcessState, code, texts, out)
	}
}

// goCommand runs go build or go test for Windows.
func (w *winePC) goCommand(verb string, args ...string) {
	w.t.Helper()
	cmd := w.command(w.script, append([]string{"go", verb, "-ldflags=-s -w"}, args...)...)
	cmd.Dir = moduleRoot
	w.expect(0, cmd)
}

// awaitAgent repeats a gridagent command until it prints text. Under wine, the first client of a new pipe fails.
func (w *winePC) awaitAgent(text string, args ...string) {
	w.t.Helper()
	out := ""
	defer func() {
		if w.t.Failed() {
			w.t.Logf("gridagent %v printed:\n%s", args, out)
		}
	}()
	w.until("gridagent prints "+text, func() bool {
		out = w.output(w.windows(append([]string{installedAgent}, args...)...))
		return strings.Contains(out, text)
	})
}

func (w *winePC) moveMouse() {
	w.moves++
	w.expect(0, w.command("xdotool", "mousemove", fmt.Sprint(100+w.moves%100), "100"))
}

// wineProcess is the Linux process behind a Windows one. Its times are in clock ticks.
type wineProcess struct{ pid, started, cpu int }

// processes returns this PC's gridagent processes whose command line contains text, the oldest first.
func (w *winePC) processes(text string) (found []wineProcess) {
	folders, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		w.t.Fatal(err)
	}
	for _, folder := range folders {
		read := func(name string) []byte {
			data, _ := os.ReadFile(filepath.Join(folder, name)) // empty if the process has ended
			return data
		}
		name, stat, _ := strings.Cut(string(read("stat")), ")")
		isAgent := strings.HasSuffix(name, "(gridagent.exe") || strings.HasSuffix(name, "(idlegrid-execut")
		if isAgent && bytes.Contains(read("cmdline"), []byte(text)) && bytes.Contains(read("maps"), []byte(w.prefix)) {
			fields := strings.Fields(stat) // see proc(5)
			found = append(found, wineProcess{w.number(filepath.Base(folder)), w.number(fields[19]), w.number(fields[11]) + w.number(fields[12])})
		}
	}
	slices.SortFunc(found, func(a, b wineProcess) int { return a.started - b.started })
	return found
}
