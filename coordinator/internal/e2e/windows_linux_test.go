package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	noHelper = "keyboard and mouse of a session"
	runKey   = `HKLM\SOFTWARE\Microsoft\Windows\CurrentVersion\Run`
	// winePolicy ignores the load and the battery of the machine that runs the test.
	winePolicy = `idle: 10s
resume_after: 10s
away: {others_cpu: 100%}
in_use: {others_cpu: 100%}
free_memory: 0%
on_battery: true
min_charge: 0%
native: true
`
)

// TestWindows runs the Windows service, its session helper and gridctl under wine, against a Linux coordinator.
func TestWindows(t *testing.T) {
	if os.Getenv("WINDOWS_TEST") == "" {
		t.Skip("run by make windows-test, whatever TEST_SUITE= selects")
	}
	w := newWinePC(patientGrid(t, 12*time.Minute))
	w.goCommand("build", "-o", w.dir+"/", "./agent/cmd/gridagent", "./coordinator/cmd/gridctl")
	for _, step := range []struct {
		name  string
		run   func()
		short bool
	}{
		{"install the service", w.install, true},
		{"log in", w.logIn, true},
		{"test packages", w.testPackages, true},
		{"run a job", w.runJob, true},
		{"refuse a native job", w.refuseNativeJob, true},
		{"freeze on input", w.freezeOnInput, true},
		{"restart the helper", w.restartHelper, true},
		{"resume on Linux", w.resumeOnLinux, false},
		{"uninstall", w.uninstall, true},
	} {
		if start := time.Now(); step.short || !testing.Short() {
			step.run()
			t.Logf("%s: %.0f s", step.name, time.Since(start).Seconds())
		}
	}
}

func (w *winePC) install() {
	token := w.token("--class", office)
	w.expect(1, w.windows("gridagent.exe", "install", "--join-token", token), "is outside")
	w.expect(0, w.command("install", "-D", "gridagent.exe", w.drive("Program Files/idlegrid/gridagent.exe")))
	w.expect(0, w.windows(installedAgent, "join", token))
	w.put(filepath.Join(w.service.state, "policy.yaml"), winePolicy)
	// Heartbeats announce checkpoints. With the default period, the unit of resumeOnLinux can end before the first one.
	w.expect(0, w.windows(installedAgent, "install", "--", "--listen", "127.0.0.1:0", "--cores", "1", "--lease-period", "2s", "--lease-ttl", "10s"), "firewall rule")
	w.expect(0, w.windows("reg", "query", runKey), "session-helper")
	w.awaitAgent(noHelper, "status")
}

// logIn lets Explorer start the helper, as at a login.
func (w *winePC) logIn() {
	w.spawn(w.windows("explorer", "/desktop=office,640x480", installedAgent, "session-helper"))
	w.until("the helper and its supervisor run", func() bool { return len(w.processes("session-helper")) == 2 })
}

func (w *winePC) testPackages() {
	args := []string{"-count=1", "-vet=off", "-tags=unconfined", "-exec", fmt.Sprintf("%q run %q", w.script, w.prefix)}
	w.goCommand("test", append(args, "-run=^Test(Units|Subprocesses|KilledBackground|ExceededMemory)",
		"./agent/executor/internal/sandbox", "./agent/executor/internal/host")...)
	if !testing.Short() {
		w.goCommand("test", append(args, "-run=^Test(ServiceOfWindows|Execute|WatchByHand|Rename|.*Folders|.*Access)",
			"./agent/service", "./agent/peer/durable", "./coordinator/internal/submitter/results/...")...)
		w.goCommand("test", append(args, "-run=^Test(Backslashes|FileOutside)", "./coordinator/internal/submitter/draft/unsent")...)
		w.goCommand("test", append(args, "./coordinator/internal/backup", "./coordinator/internal/submitter/flush", "./coordinator/internal/submitter/undo")...)
	}
}

func (w *winePC) runJob() {
	w.must("gridctl", "run", w.job("small", 5, 1000, ""), "-d", "local")
	w.expect(0, w.windows("gridctl.exe", "login", w.token("--role", "submitter", "--owner", "bob")))
	w.expect(0, w.windows("gridctl.exe", "submit", `small\job.yaml`, "--wait", "-d", "remote"))
	w.sameUnits("remote", "local")
	w.expectPlatform("remote", "windows/amd64")
}

func (w *winePC) expectPlatform(results, platform string) {
	if meta := w.read(results, "units", "000000", "meta.json"); !strings.Contains(meta, platform) {
		w.t.Errorf("the unit did not run on %s: %s", platform, meta)
	}
}

// refuseNativeJob checks that the policy alone does not enable native jobs: wine has no AppContainer.
func (w *winePC) refuseNativeJob() {
	w.submit(w.nativeJob("native", "hostname.exe", 1))
	w.until("the agent declines the job", func() bool {
		return strings.Contains(w.must("gridctl", "why", "native", "-o", "json").stdout, `"code": "sandbox"`)
	})
	w.expect(1, w.windows("gridctl.exe", "run", "native.yaml", "--unit", "0"), "AppContainer")
}

// unitsRun reports whether the executors use the processor within a second.
func (w *winePC) unitsRun() bool {
	before := w.processes("idlegrid-executor")
	w.wait(time.Second)
	return !slices.Equal(before, w.processes("idlegrid-executor"))
}

func (w *winePC) freezeOnInput() {
	w.submit(w.job("endless", 1, 1e15, "timeout: 1h"))
	w.awaitAgent(`"frozen": false`, "status", "-o", "json")
	w.until("the unit runs", w.unitsRun)
	w.until("input freezes the unit", func() bool {
		w.moveMouse()
		return !w.unitsRun() && strings.Contains(w.output(w.windows(installedAgent, "status", "-o", "json")), `"frozen": true`)
	})
}

func (w *winePC) restartHelper() {
	dead := w.processes("session-helper")[1].pid
	if err := syscall.Kill(dead, syscall.SIGKILL); err != nil {
		w.t.Fatal(err)
	}
	w.until("another helper runs", func() bool {
		helpers := w.processes("session-helper")
		return len(helpers) == 2 && helpers[1].pid != dead
	})
	w.until("the new helper reports", func() bool { return !strings.Contains(w.output(w.windows(installedAgent, "status")), noHelper) })
}

func (w *winePC) resumeOnLinux() {
	w.until("the frozen unit resumes", w.unitsRun)
	w.must("gridctl", "cancel", "endless")
	w.addAgent(always)
	linux := w.agents[0]
	w.must("gridagent", "pause", "--state", linux.state)
	w.awaitSeen(2, linux, w.service, w.coordinator)
	job := w.example("tour", "small.yaml", filepath.Join(examples, "tour", "airports.csv"), filepath.Join(os.Getenv(binVariable), "tour.wasm"))
	// The Linux agent has only just joined, and the unit must still run when that agent hears of a checkpoint.
	w.put(job, strings.Replace(longTour, `"30000"`, `"200000"`, 1))
	id, author, s := w.submit(job), w.idOf(w.service), newScribe(w.grid)
	w.until("the Linux agent knows of a checkpoint", func() bool {
		_, known := s.saved(id)
		return known
	})
	w.expect(0, w.windows(installedAgent, "stop"))
	w.must("gridagent", "resume", "--state", linux.state)
	w.must("gridctl", "run", job, "-d", "undisturbed")
	w.must("gridctl", "results", id.String(), "--wait", "-d", "resumed")
	w.sameUnits("resumed", "undisturbed")
	w.expectPlatform("resumed", "linux/")
	if from := w.wentOnFrom(id); !slices.Contains(from, author) {
		w.t.Errorf("the unit resumed from checkpoints by %v, want one by %s", from, author)
	}
}

func (w *winePC) uninstall() {
	w.expect(0, w.windows(installedAgent, "uninstall"))
	w.expect(1, w.windows("reg", "query", runKey, "/v", "gridagent-session"))
	w.until("the service, its units and the helper have ended", func() bool { return len(w.processes("")) == 0 })
}
