package why_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestCountCombinesAnswersAndSummaries(t *testing.T) {
	const suspect, faulty = gridv1.AgentHealth_AGENT_HEALTH_SUSPECT, gridv1.AgentHealth_AGENT_HEALTH_FAULTY
	for name, test := range map[string]struct {
		answer  gridv1.Obstacle
		health  gridv1.AgentHealth
		noCores bool
		want    string
	}{
		"healthy":               {want: "none"},
		"hangs with a lease":    {answer: gridv1.Obstacle_OBSTACLE_NO_ANSWER, want: "no_answer"},
		"faulty":                {health: faulty, want: "units_fail"},
		"faulty, owner present": {health: faulty, noCores: true, want: "units_fail"},
		"faulty, reinstalling":  {health: faulty, answer: gridv1.Obstacle_OBSTACLE_INSTALLING, want: "units_fail"},
		"faulty, disk full":     {health: faulty, answer: gridv1.Obstacle_OBSTACLE_DISK, want: "disk"},
		"suspect":               {health: suspect, want: "failures_unexplained"},
		"fetching":              {answer: gridv1.Obstacle_OBSTACLE_FETCHING, want: "fetching"},
		"installing":            {answer: gridv1.Obstacle_OBSTACLE_INSTALLING, want: "installing"},
		"frozen installation":   {answer: gridv1.Obstacle_OBSTACLE_INSTALLING, noCores: true, want: "no_cores_offered"},
	} {
		t.Run(name, func(t *testing.T) {
			pool := jobtest.NewPool(t, 1)
			job, agent := pool.Admit("job", nil), pool.Agents()[0]
			if test.noCores {
				agent.Cores = 0
			}
			pool.SetAgents([]peer.Member{agent})
			pool.Answer = func(jobs.AgentID, string, any) (proto.Message, error) {
				return &gridv1.ObstaclesReply{Obstacles: []gridv1.Obstacle{test.answer}}, nil
			}
			counts, err := why.NewService(why.Options{
				Store: pool.Store, Members: pool.Members, Dial: pool.Dial,
				Leases: func() map[jobs.AgentID][]jobs.JobID { return map[jobs.AgentID][]jobs.JobID{agent.ID: {job.ID}} },
				Excluded: func(records.Job) map[jobs.AgentID]gridv1.AgentHealth {
					return map[jobs.AgentID]gridv1.AgentHealth{agent.ID: test.health}
				},
			}).Count(t.Context(), []records.Job{job})
			if err != nil {
				t.Fatal(err)
			}
			if got := why.Reasons(job.Manifest, counts[0]); len(got) != 1 || got[0].Code != test.want || got[0].Agents != 1 {
				t.Errorf("got %+v, expected one agent with %s", got, test.want)
			}
		})
	}
}

func describe(o gridv1.Obstacle, runtime string) string {
	counts := &gridv1.JobObstacles{Counts: []*gridv1.ObstacleCount{{Obstacle: o, Agents: 1}}}
	return why.Reasons(&manifest.Manifest{Runtime: runtime}, counts)[0].Text
}

func TestEveryObstacleIsDescribed(t *testing.T) {
	unknown := describe(1000, manifest.RuntimeNative)
	for number, name := range gridv1.Obstacle_name {
		if describe(gridv1.Obstacle(number), manifest.RuntimeNative) == unknown {
			t.Errorf("%s has no description", name)
		}
	}
	for runtime, compiles := range map[string]bool{manifest.RuntimeNative: false, manifest.RuntimeWasm: true} {
		if got := describe(gridv1.Obstacle_OBSTACLE_FETCHING, runtime); strings.Contains(got, "compiling") != compiles {
			t.Errorf("%s: got %q", runtime, got)
		}
	}
}

func TestWaiting(t *testing.T) {
	for name, test := range map[string]struct {
		agents            map[string]int
		lessees           int
		waiting, unleased bool
	}{
		"no agents":                 {nil, 0, true, false},
		"running":                   {map[string]int{"none": 2, "units_fail": 1}, 2, false, false},
		"ready without a lease":     {map[string]int{"none": 2}, 0, true, true},
		"all lessees prepare":       {map[string]int{"none": 9, "installing": 2, "fetching": 1}, 3, true, false},
		"one lessee runs":           {map[string]int{"none": 1, "installing": 2}, 3, false, false},
		"one installs, one is off":  {map[string]int{"no_cores_offered": 1, "installing": 1}, 2, true, false},
		"all disks are full":        {map[string]int{"disk": 2}, 2, true, false},
		"a suspect retries a unit":  {map[string]int{"failures_unexplained": 2}, 1, false, false},
		"only faulty agents remain": {map[string]int{"units_fail": 2}, 0, true, false},
	} {
		var reasons []why.Reason
		for code, agents := range test.agents {
			reasons = append(reasons, why.Reason{Code: code, Agents: agents})
		}
		waiting, unleased := why.Waiting(reasons, test.lessees), why.Unleased(reasons, test.lessees)
		if waiting != test.waiting || (unleased != "") != test.unleased {
			t.Errorf("%s: waiting %t, %q", name, waiting, unleased)
		}
	}
}

func TestDescribeFinding(t *testing.T) {
	m := &gridv1.EnrolledMachine{Id: []byte{1, 2, 3, 4, 5}, Entry: &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Host: "pc-7"}}}
	since := time.Date(2026, 3, 2, 14, 0, 0, 0, time.Local)
	f := &gridv1.MachineFault{Job: make([]byte, 32), JobName: "delays", Since: since.Unix(), Failures: 3, Compared: 4, ReportedBy: "alice", Example: "x"}
	want := "pc-7 (01020304) is faulty according to alice: at about 2026-03-02 14:00 " + since.Format("MST") +
		", their verification of job 000000000000 (delays) found wrong results in 3 of 4 runs there. The coordinator cannot check this. " +
		"To exclude the machine permanently and recompute its results: gridcoordinator revoke 01020304"
	if got := why.DescribeFault(m, f); got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
}

func TestFaultyListsFindingsLast(t *testing.T) {
	machine := func(faults ...*gridv1.MachineFault) *gridv1.EnrolledMachine {
		return &gridv1.EnrolledMachine{Entry: &gridv1.MachineEntry{Faults: faults}}
	}
	finding := &gridv1.MachineFault{ReportedBy: "alice"}
	reported, both := machine(finding), machine(finding, &gridv1.MachineFault{})
	if got := why.Faulty([]*gridv1.EnrolledMachine{reported, machine(), both}); len(got) != 2 || got[0] != both || got[1] != reported {
		t.Errorf("got %v", got)
	}
}

func TestDescribeFault(t *testing.T) {
	m := &gridv1.EnrolledMachine{Id: []byte{1, 2, 3, 4, 5}, Entry: &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Host: "pc-7"}}}
	f := &gridv1.MachineFault{
		Job: make([]byte, 32), JobName: "delays", Since: time.Date(2026, 3, 2, 14, 0, 0, 0, time.Local).Unix(), Failures: 3, Example: "\x1b[2Jno",
	}
	want := "pc-7 (01020304) is faulty: since about 2026-03-02 14:00 " + time.Unix(f.GetSince(), 0).Format("MST") + ", at least 3 units of job 000000000000 (delays) " +
		`failed there and succeeded elsewhere, for example with "\x1b[2Jno"`
	if got := why.DescribeFault(m, f); got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
	m.Entry, f.Example = nil, ""
	if got := why.DescribeFault(m, f); !strings.HasPrefix(got, "a machine without a host name (01020304)") || !strings.HasSuffix(got, "elsewhere") {
		t.Errorf("for an agent of the first release: %s", got)
	}
}
