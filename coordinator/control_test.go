package coordinator

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestProblems(t *testing.T) {
	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	faulty := &gridv1.EnrolledMachine{Entry: &gridv1.MachineEntry{Faults: []*gridv1.MachineFault{{JobName: "new"}, {JobName: "old"}}}}
	faults := []string{why.DescribeFault(faulty, faulty.GetEntry().GetFaults()[0]), why.DescribeFault(faulty, faulty.GetEntry().GetFaults()[1])}
	unwoken := &gridv1.EnrolledMachine{Entry: &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Wake: true}, UnansweredWakes: 3}}
	server := func(on, drained bool) []*gridv1.EnrolledMachine {
		id, entry := jobs.AgentID{0xab}, &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Host: "rack-1"}, Drained: &drained}
		return []*gridv1.EnrolledMachine{{Id: id[:], Class: gridv1.Class_CLASS_ALWAYS_ON, On: on, Entry: entry}}
	}
	const serverOff = "the always-on agent on rack-1 (ab000000) is off: start it, or revoke it if it is gone"
	for name, test := range map[string]struct {
		is   func(*health)
		want []string
	}{
		"all is well":  {func(*health) {}, nil},
		"the root key": {func(h *health) { h.rootKey = true }, []string{"root-key.pem is in the state folder, and a thief could take over the grid with it: move it to a safe place"}},
		"restored": {func(h *health) { h.restored = now }, []string{"on 2026-11-25 this coordinator was found to be restored from a backup or snapshot: " +
			"earlier tokens are void and groups are suspended; check gridcoordinator keys, gridctl nodes --all and gridctl group list"}},
		"a halted upgrade":  {func(h *health) { h.upgradeHalt = "why" }, []string{"the upgrade of the agents has halted: why; see gridctl upgrade status"}},
		"restored long ago": {func(h *health) { h.restored = now.Add(-restoreWarning) }, nil},
		"no agents":         {func(h *health) { h.agents, h.reachable = 0, 0 }, []string{"no agent can be reached: jobs wait until one can"}},
		"one agent":         {func(h *health) { h.reachable = 1 }, []string{"only one agent can be reached: results are on one machine only"}},
		"unanswered wakes": {
			func(h *health) { h.machines = []*gridv1.EnrolledMachine{unwoken} }, []string{why.WakeProblem(unwoken)},
		},
		"all PCs sleep": {
			func(h *health) {
				h.reachable, h.offline, h.jobs = 0, 6, []*gridv1.SeededJob{{State: "unknown", Seeded: 3}}
			}, nil,
		},
		"all PCs sleep beside a server": {func(h *health) { h.reachable, h.servers, h.offline, h.machines = 1, 1, 6, server(true, false) }, nil},
		"a server is off":               {func(h *health) { h.machines = server(false, false) }, []string{serverOff}},
		"a drained server is off":       {func(h *health) { h.machines = server(false, true) }, nil},
		"the server is gone at night": {
			func(h *health) { h.reachable, h.offline, h.machines = 0, 6, server(false, false) }, []string{"no agent can be reached: jobs wait until one can", serverOff},
		},
		"a firewall": {
			func(h *health) { h.unreachable = 2 },
			[]string{"peers cannot reach 2 of 3 agents: such agents store no data; open their port, or set --advertise"},
		},
		"drained":            {func(h *health) { h.drained = 1 }, []string{"1 of 3 agents drained: such agents take no work or data until gridctl undrain"}},
		"draining":           {func(h *health) { h.draining = 1 }, []string{"1 of 3 agents draining: such agents store no new data, for example on a metered network"}},
		"issuing key, soon":  {func(h *health) { h.issuer = now.Add(89 * 24 * time.Hour) }, []string{"the issuing certificate ends on 2027-02-22: gridcoordinator reissue"}},
		"issuing key, ended": {func(h *health) { h.issuer = now.Add(-time.Hour) }, []string{"the issuing certificate ended on 2026-11-25: gridcoordinator reissue"}},
		"clock":              {func(h *health) { h.clock.Off = true }, []string{"this machine's clock is off: nothing is expired or deleted here until it is right"}},
		"disk":               {func(h *health) { h.disk = errors.New("no space left") }, []string{"this coordinator cannot write to its state folder: no space left"}},
		"room for jobs":      {func(h *health) { h.jobTables = []admission.JobTable{{Totals: records.Totals{Jobs: 60}, Limit: 100}} }, nil},
		"many jobs": {
			func(h *health) { h.jobTables = []admission.JobTable{{Totals: records.Totals{Jobs: 61}, Limit: 100}} },
			[]string{"the pool keeps 61 of at most 100 jobs, and refuses new ones at that limit: lower max_keep_days in coordinator.yaml, so that new jobs expire sooner"},
		},
		"audit log": {
			func(h *health) { h.audit = errors.New("disk full") },
			[]string{"the audit log cannot be written, so its events wait in memory: disk full"},
		},
		"quota":            {func(h *health) { h.used.Bytes = 95 << 20 }, []string{"blobs take 95 MiB of the 100 MiB that max_disk_mib allows"}},
		"a faulty machine": {func(h *health) { h.machines = []*gridv1.EnrolledMachine{{}, faulty} }, faults},
		"many faulty machines": {
			func(h *health) { h.machines = slices.Repeat([]*gridv1.EnrolledMachine{faulty}, 5) },
			append(slices.Repeat(faults, 3), "5 machines are faulty in all: gridctl nodes --all lists them"),
		},
		"a job that waits": {
			func(h *health) { h.jobs = []*gridv1.SeededJob{{Name: "j", State: "unknown", Why: "no holders"}} },
			[]string{"job j cannot be handed over: no holders"},
		},
		"a job on its way": {func(h *health) { h.jobs = []*gridv1.SeededJob{{Name: "j", State: "unknown"}} }, nil},
		"a job that ended": {func(h *health) { h.jobs = []*gridv1.SeededJob{{Name: "j", State: "cancelled", Why: "it has ended"}} }, nil},
		"silent stewards": {
			func(h *health) { h.jobs = []*gridv1.SeededJob{{Name: "j", State: "unknown", Seeded: 3}} },
			[]string{"job j: not all of its stewards have answered"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := health{
				now: now, agents: 3, reachable: 3, issuer: now.Add(1000 * 24 * time.Hour), clock: &gridv1.ClockStatus{},
				used: &gridv1.DiskStatus{Bytes: 1, Quota: 100 << 20},
			}
			test.is(&h)
			if got := problems(h); !slices.Equal(got, test.want) {
				t.Errorf("got %q, expected %q", got, test.want)
			}
		})
	}
}

func TestStatusNamesAMachineThatCannotWrite(t *testing.T) {
	id := jobs.KeyID{0xab}
	m := &gridv1.EnrolledMachine{Id: id[:], Entry: &gridv1.MachineEntry{Details: &gridv1.MachineDetails{
		Host: "pc-7", Problems: []*gridv1.MachineProblem{{Kind: gridv1.ProblemKind_PROBLEM_KIND_DISK_ERROR}},
	}}}
	for _, m.On = range []bool{false, true} {
		got := strings.Join(machineProblems([]*gridv1.EnrolledMachine{m}, nil, time.Now()), "\n")
		if strings.HasPrefix(got, "pc-7 (ab000000) cannot write") != m.GetOn() {
			t.Errorf("on: %t, got %q", m.GetOn(), got)
		}
	}
}
