package why_test

import (
	"strings"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// officePC returns an offline Windows PC.
func officePC(wake bool) *gridv1.EnrolledMachine {
	id := jobs.AgentID{7}
	return &gridv1.EnrolledMachine{Id: id[:], Class: gridv1.Class(peer.Office), Entry: &gridv1.MachineEntry{
		Details: &gridv1.MachineDetails{Host: "pc-7", Platform: "windows/amd64", NativePlatform: "win-64", Wake: wake},
	}}
}

func TestCountOffline(t *testing.T) {
	type machine = gridv1.EnrolledMachine
	native := func(platform string) *manifest.Manifest {
		return &manifest.Manifest{Runtime: manifest.RuntimeNative, Platforms: []string{platform}}
	}
	unchanged, counted := func(*machine) {}, why.Offline{WithoutWake: 1}
	for name, test := range map[string]struct {
		change func(*machine)
		job    *manifest.Manifest
		want   why.Offline
	}{
		"without wake":       {unchanged, nil, counted},
		"with wake":          {func(m *machine) { m.Entry.Details.Wake = true }, nil, why.Offline{WithWake: 1}},
		"no details":         {func(m *machine) { m.Entry = nil }, &manifest.Manifest{}, counted},
		"online":             {func(m *machine) { m.On = true }, nil, why.Offline{}},
		"left":               {func(m *machine) { m.Left = true }, nil, why.Offline{}},
		"drained":            {func(m *machine) { m.Entry.Drained = new(true) }, nil, why.Offline{}},
		"a laptop":           {func(m *machine) { m.Class = gridv1.Class(peer.Laptop) }, nil, why.Offline{}},
		"a Mac":              {func(m *machine) { m.Entry.Details.Platform = "darwin/arm64" }, nil, why.Offline{}},
		"the job's platform": {unchanged, native("win-64"), counted},
		"another platform":   {unchanged, native("linux-64"), why.Offline{}},
		"not in the group":   {unchanged, &manifest.Manifest{Group: &manifest.Group{Name: "finance"}}, why.Offline{}},
	} {
		m := officePC(false)
		test.change(m)
		if got := why.CountOffline([]*machine{m}, test.job); got != test.want {
			t.Errorf("%s: got %+v, expected %+v", name, got, test.want)
		}
	}
}

func TestSummaryCountsOfflinePCs(t *testing.T) {
	summary := func(counts *gridv1.JobObstacles) string { return why.Explain(&manifest.Manifest{}, counts).Summary() }
	if got := summary(&gridv1.JobObstacles{}); got != "no agent is online to run it" {
		t.Errorf("without offline PCs: %q", got)
	}
	ready := []*gridv1.ObstacleCount{{Agents: 1}}
	if got := summary(&gridv1.JobObstacles{Counts: ready, OfflineWithWake: 2}); got != "2 office PCs asleep or off; the grid wakes PCs when the work is worth it" {
		t.Errorf("with wake: %q", got)
	}
	if got := summary(&gridv1.JobObstacles{OfflineWithoutWake: 1}); !strings.HasPrefix(got, "no agent is online to run it; 1 office PC ") ||
		!strings.Contains(got, "gridagent join --wake") {
		t.Errorf("without wake: %q", got)
	}
}

func TestWakeState(t *testing.T) {
	for _, test := range []struct {
		wake       bool
		unanswered uint32
		want       string
	}{{false, 0, "no"}, {false, 3, "no"}, {true, 2, "yes"}, {true, 3, "unanswered"}} {
		m := officePC(test.wake)
		m.Entry.UnansweredWakes = test.unanswered
		if state, problem := why.WakeState(m), why.WakeProblem(m); state != test.want || strings.Contains(problem, "pc-7") != (state == "unanswered") {
			t.Errorf("%+v: got %q and %q", test, state, problem)
		}
	}
}

func TestWakeLimits(t *testing.T) {
	m := officePC(true)
	m.Entry.Details.WakeLimits = []string{"no-timer", "newer"}
	const want = `pc-7 (07000000) forbids or lacks wake timers; it reports the wake limit "newer": run gridagent doctor on it`
	if state, problem := why.WakeState(m), why.WakeProblem(m); state != "limited" || problem != want {
		t.Errorf("got %q and %q", state, problem)
	}
	m.Left = true
	if problem := why.WakeProblem(m); problem != "" {
		t.Errorf("a machine that has left: got %q", problem)
	}
}

func TestCountWithoutKeepAwake(t *testing.T) {
	type machine = *gridv1.EnrolledMachine
	for name, c := range map[string]struct {
		change func(machine)
		want   int
	}{
		"asleep":               {func(m machine) { m.On = false }, 1},
		"awake":                {func(m machine) { m.On = true }, 1},
		"stays awake":          {func(m machine) { m.Entry.Details.Problems = nil }, 0},
		"sleeps before work":   {func(m machine) { m.Entry.Details.Problems[0].Fault = true }, 0},
		"a laptop":             {func(m machine) { m.Class = gridv1.Class_CLASS_LAPTOP }, 0},
		"drained":              {func(m machine) { m.Entry.Drained = new(true) }, 0},
		"has another platform": {func(m machine) { m.Entry.Details.NativePlatform = "linux-64" }, 0},
	} {
		m := machineWith(&gridv1.MachineProblem{Kind: gridv1.ProblemKind_PROBLEM_KIND_SLEEP_TIMEOUT})
		m.Id, m.Class, m.Entry.Details.NativePlatform = make([]byte, 32), gridv1.Class_CLASS_OFFICE, "win-64"
		c.change(m)
		job := &manifest.Manifest{Runtime: manifest.RuntimeNative, Platforms: []string{"win-64"}}
		if got := why.CountWithoutKeepAwake([]machine{m}, job); got != c.want {
			t.Errorf("%s: counted %d", name, got)
		}
	}
}
