package e2e_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/node"
	"idlegrid/jobs/testenv"
)

// shiftedPrograms builds the three programs with a package time whose wall clock a test can set, and returns their folder.
func shiftedPrograms(t *testing.T) string {
	t.Helper()
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	dir, pkg := t.TempDir(), filepath.Join(strings.TrimSpace(string(root)), "src", "time")
	const reading = "sec, nsec, mono := runtimeNow()\n"
	source, err := os.ReadFile(filepath.Join(pkg, "time.go"))
	if n := strings.Count(string(source), reading); err != nil || n != 1 {
		t.Fatalf("package time reads the clock %d times: %v", n, err)
	}
	addition, absErr := filepath.Abs("testdata/shifted_clock.go.txt")
	changed, overlay := filepath.Join(dir, "time.go"), filepath.Join(dir, "overlay.json")
	list, err := json.Marshal(map[string]map[string]string{
		"Replace": {filepath.Join(pkg, "time.go"): changed, filepath.Join(pkg, "shifted_clock.go"): addition},
	})
	source = []byte(strings.Replace(string(source), reading, reading+"sec += shift.Load()\n", 1))
	err = errors.Join(absErr, err, os.WriteFile(changed, source, 0o600), os.WriteFile(overlay, list, 0o600))
	if err == nil {
		err = goBuild(nil, "-overlay", overlay, "-ldflags=-w", "-o", dir+string(filepath.Separator),
			"./agent/cmd/gridagent", "./coordinator/cmd/gridcoordinator", "./coordinator/cmd/gridctl")
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// shiftedGrid starts a grid of three agents, and returns a function that sets the clocks of all its processes so far ahead.
func shiftedGrid(t *testing.T, programs string) (*grid, func(time.Duration)) {
	t.Helper()
	g := emptyGridOf(t, 8*time.Minute, programs)
	link := g.path("clock")
	t.Setenv("SHIFTED_CLOCK", link)
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	for range 3 {
		g.addAgent(always)
	}
	g.awaitEligible(3)
	return g, func(by time.Duration) {
		if err := errors.Join(os.Symlink(by.String(), link+".new"), os.Rename(link+".new", link)); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitCertificates waits until all daemons have a certificate that is valid so far ahead.
func (g *grid) awaitCertificates(ahead time.Duration) {
	g.t.Helper()
	for _, d := range append([]*daemon{g.coordinator}, g.agents...) {
		g.until(d.name+" has a valid certificate", func() bool {
			id, err := node.WhoIs(d.state)
			return err == nil && id.Caller().ValidAt(time.Now().Add(ahead))
		})
	}
}

func TestBadDayOfAClock(t *testing.T) {
	testenv.Nightly(t) // It builds the standard library again.
	const day = 24 * time.Hour
	g, setClocks := shiftedGrid(t, shiftedPrograms(t))
	job := g.job("jumping", 120, 200e6, "")
	g.must("gridctl", "run", job, "-d", "local")
	id := g.submit(job)
	g.until("a unit is finished", func() bool { return g.hasRun(g.agents[0], id) })

	setClocks(3 * time.Hour) // The job keeps running.
	time.Sleep(6 * time.Second)
	setClocks(0)
	time.Sleep(6 * time.Second)

	setClocks(55 * day)
	g.awaitCertificates(55 * day)
	g.must("gridctl", "nodes") // The login is renewed too.
	g.agents[0].stop()
	g.agents[0].start()
	setClocks(0)
	corrected := time.Now()
	g.awaitCertificates(0)
	g.must("gridcoordinator", "status", "--state", g.coordinator.state)
	g.token("--role", "submitter")
	g.submit(g.job("later", 3, 1e6, ""))
	t.Logf("the pool healed %s after the correction", time.Since(corrected))
	g.must("gridctl", "results", id.String(), "--wait", "-d", "results")
	g.sameUnits("results", "local")
	t.Logf("the job was finished %s after the correction", time.Since(corrected))

	// A PC returns after months.
	pc, address := g.agents[0], g.coordinator.addresses().Grid
	for _, d := range append([]*daemon{g.coordinator}, g.agents...) {
		d.stop()
	}
	setClocks(200 * day)
	g.coordinator.flags = []string{"--listen", address}
	g.coordinator.start()
	who, err := node.WhoIs(pc.state)
	if err != nil {
		t.Fatal(err)
	}
	command := "gridcoordinator approve " + who.ID().Short()
	pc.launch()
	<-pc.ended
	g.must("gridcoordinator", "status", "--state", g.coordinator.state).printed(t, command)
	g.exits(3, "gridagent", "status", "--state", pc.state).printed(t, command)
	g.exits(1, "gridagent", "doctor", "--state", pc.state).printed(t, command)
	g.must("gridcoordinator", "approve", "--state", g.coordinator.state, who.ID().Short())
	pc.start()
}
