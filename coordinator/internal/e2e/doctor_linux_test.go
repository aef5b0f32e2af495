package e2e_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// doctor returns the exit code and each check's result.
func (p *pc) doctor() (int, map[string]string) {
	out := p.g.run("gridagent", "doctor", "--state", p.agent.state, "--listen", "127.0.0.1:0", "-o", "json")
	var findings []struct{ Check, Result string }
	if err := json.Unmarshal([]byte(out.stdout), &findings); err != nil {
		p.g.t.Fatalf("%v: %s", err, out.stderr)
	}
	results := map[string]string{}
	for _, f := range findings {
		results[f.Check] = f.Result
	}
	return out.code, results
}

func TestDoctor(t *testing.T) {
	testenv.Slow(t)
	g := newGrid(t)
	p := g.addPCWith(office, "keep_awake: false\n", nil)
	expect := func(wantCode int, want string, checks ...string) {
		t.Helper()
		code, results := p.doctor()
		for _, check := range checks {
			if code != wantCode || results[check] != want {
				t.Errorf("want %s %s and exit code %d, got %v and %d", check, want, wantCode, results, code)
			}
		}
	}
	g.awaitEligible(1)
	g.until("the agent has read all signals", func() bool {
		_, results := p.doctor()
		return results["idle detection"] == "ok"
	})
	expect(0, "ok", "clock", "certificate", "coordinator", "service", "port", "udp", "sandbox", "recent jobs", "policy")
	p.tells("status", "native jobs are not allowed")

	// This PC has neither a delegated cgroup nor logind.
	g.put(filepath.Join(p.agent.state, "policy.yaml"), quick+"native: true\n")
	g.must("gridagent", "policy", "set", "keep_awake", "true", "--state", p.agent.state) // also reloads the policy
	expect(1, "fault", "sandbox", "power plan")
	p.tells("status", "native jobs are allowed but cannot run")
	g.as("operator", func() {
		g.must("gridctl", "login", g.token("--role", "operator", "--owner", "it"))
		g.until("the inventory has the change", func() bool { return strings.Contains(g.must("gridctl", "nodes", "--all").stdout, "unavailable") })
	})

	g.coordinator.kill()
	expect(1, "fault", "coordinator", "port", "udp")
}

func TestHistoryListsAReleasedUnit(t *testing.T) {
	testenv.Slow(t)
	g := newGrid(t, always)
	state := g.agents[0].state
	var past struct {
		Jobs []struct {
			Units  int
			CPU    float64 `json:"cpu_seconds"`
			Memory uint64  `json:"memory_bytes"`
			In     uint64  `json:"in_bytes"`
		}
	}
	listed := func() bool {
		if err := json.Unmarshal([]byte(g.must("gridagent", "history", "--state", state, "-o", "json").stdout), &past); err != nil {
			t.Fatal(err)
		}
		return len(past.Jobs) == 1
	}
	g.submit(g.job("endless", 1, 4_000_000_000_000, ""))
	(&pc{g: g, agent: g.agents[0]}).works("it has a job")
	g.until("the running job is listed", listed)
	g.must("gridagent", "stop-jobs", "--state", state)
	g.until("the released unit's CPU time is listed", func() bool { return listed() && past.Jobs[0].CPU > 0 })
	if past.Jobs[0].Units != 0 {
		t.Errorf("the released unit counts as finished: %+v", past.Jobs)
	}
	// The only agent received the program as a replica, and did not have to fetch it.
	if past.Jobs[0].Memory == 0 || past.Jobs[0].In == 0 {
		t.Errorf("the released unit's memory or the received bytes are missing: %+v", past.Jobs)
	}
}

func TestDoctorShowsTheSandboxChecks(t *testing.T) {
	testenv.Slow(t)
	g := nativeGrid(t, 1)
	_, results := (&pc{g: g, agent: g.agents[0]}).doctor()
	for _, name := range []string{"", ": install", ": activation", ": child process", ": scripts", ": null device", ": pipe", ": paths"} {
		if result := results["sandbox"+name]; result != "ok" && (name != "" || result != "warning") { // The tests may run as root.
			t.Errorf("sandbox%s: %q", name, result)
		}
	}
}

func TestPolicyHintOfAnAlwaysOnAgentNamesItsFolder(t *testing.T) {
	testenv.Slow(t)
	g := newGrid(t, always)
	g.awaitEligible(1)
	state := g.agents[0].state
	g.exits(1, "gridagent", "policy", "set", "idle", "1m", "--state", state).says(t, "gridagent pause --state "+state)
}
