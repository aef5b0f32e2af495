package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/web"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// maxListed bounds the jobs, the submitters and the problems that status lists.
	maxListed = 200
	// maxText bounds a reason in status, in bytes.
	maxText = 300
	// maxMachinesListed bounds the machines that status names for one kind of problem, so that they do not hide the other kinds.
	maxMachinesListed = 3
	// issuerWarning is how long before its end the issuing certificate should be replaced: machines that are off
	// for long must find the new one too.
	issuerWarning = 90 * 24 * time.Hour
	// restoreWarning is how long status reports that the coordinator was restored from a snapshot.
	restoreWarning = 14 * 24 * time.Hour
)

// control answers the commands on this machine.
type control struct {
	gridv1.UnimplementedControlServer
	coordinator *Coordinator
}

// Status tells what the coordinator knows of its grid.
func (s *control) Status(ctx context.Context, _ *gridv1.StatusRequest) (*gridv1.StatusReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Control_Status_FullMethodName); err != nil {
		return nil, err
	}
	reply, err := c.node.ReadStatus()
	if err != nil {
		return nil, err
	}
	reply.Build = program.VersionOf("gridcoordinator").Version
	reply.Coordinator = &gridv1.CoordinatorStatus{IssuerEndsMs: c.issuer.UnixMilli()}
	if c.o.Metrics != nil {
		reply.Coordinator.Metrics = c.o.Metrics.Addr().String()
	}
	if c.page != nil {
		reply.Coordinator.Page = c.page.URL()
	}
	if err := c.addJobs(reply.Coordinator); err != nil {
		return nil, err
	}
	h := c.health(reply)
	h.rootKey = identity.HasRootKey(c.dir) // Not in the web UI, where submitters would see it.
	h.upgradeHalt = c.upgrades.Describe().GetReason()
	h.sleep = c.sleepProblem(h.machines)
	h.mail = c.mailer.Problems()
	reply.Coordinator.Problems = problems(h)
	return reply, nil
}

// Leave is for agents: a grid has no use for a coordinator that left it.
func (s *control) Leave(_ *gridv1.LeaveRequest, stream grpc.ServerStreamingServer[gridv1.LeaveProgress]) error {
	if err := s.coordinator.node.AllowSelf(stream.Context(), gridv1.Control_Leave_FullMethodName); err != nil {
		return err
	}
	return jobs.Errorf(jobs.Unsupported, "a coordinator does not leave its grid: stop it, and agents keep running without it")
}

// addJobs lists the live jobs, the newest first, and whose they are.
func (c *Coordinator) addJobs(to *gridv1.CoordinatorStatus) error {
	newest, err := c.node.Store.Query().NewestJobs(maxListed)
	if err != nil {
		return err
	}
	for _, j := range slices.Backward(newest[max(0, len(newest)-maxListed):]) {
		job, err := c.jobOf(j)
		if err != nil {
			return err
		}
		to.Jobs = append(to.Jobs, job)
	}
	totals, err := c.node.Store.Query().Totals()
	if err != nil {
		return err
	}
	counts := map[jobs.KeyID]int{}
	for share, n := range totals.ByShare {
		counts[share.Submitter] += n
	}
	busiest := slices.SortedFunc(maps.Keys(counts), func(a, b jobs.KeyID) int { return cmp.Or(counts[b]-counts[a], a.Compare(b)) })
	for _, by := range busiest[:min(len(busiest), maxListed)] {
		to.Owners = append(to.Owners, &gridv1.JobOwner{Submitter: by[:], Owner: c.node.Store.Owner(by), LiveJobs: uint32(counts[by])})
	}
	return nil
}

// jobOf describes a job with the state and the counts that the web UI shows.
func (c *Coordinator) jobOf(j records.Job) (*gridv1.SeededJob, error) {
	row, _, err := c.webJobWithFamily(j)
	if err != nil {
		return nil, err
	}
	seeded := c.seeder.Progress(j.ID)
	out := &gridv1.SeededJob{
		Job: j.ID[:], Name: row.Name, Submitter: row.Submitter[:], Owner: row.Owner,
		Units: row.Units + row.Reused, Accepted: row.Accepted + row.Reused, Failed: row.Failed, ExpiresMs: row.Expires.UnixMilli(),
		Seeded: uint32(seeded.Agents), BlobsWaiting: uint32(seeded.Waits), State: row.State,
	}
	if seeded.Why != nil {
		out.Why = program.Brief(seeded.Why.Error(), maxText)
	}
	return out, nil
}

// health is what problems looks at.
type health struct {
	now         time.Time
	agents      int // in the pool
	reachable   int // that may keep records
	draining    int
	drained     int // by an operator
	tooOld      int
	unreachable int
	offline     int       // PCs that are asleep or off
	servers     int       // reachable always-on agents
	issuer      time.Time // when the issuing certificate ends
	clock       *gridv1.ClockStatus
	disk        error // why nothing can be written
	records     error // why the jobs cannot be counted
	audit       error // why audit events wait in memory
	used        *gridv1.DiskStatus
	jobs        []*gridv1.SeededJob
	jobTables   []admission.JobTable
	machines    []*gridv1.EnrolledMachine
	waiting     []admission.WaitingKey // machines that need approval
	register    error                  // why those are not known
	restored    time.Time              // when a restore was last detected
	rootKey     bool                   // is in the state folder
	upgradeHalt string                 // why the rollout has halted
	sleep       string                 // see sleepProblem
	mail        []string               // why mails cannot be sent
}

func (c *Coordinator) health(reply *gridv1.StatusReply) health {
	h := health{
		now: time.Now(), issuer: c.issuer, clock: reply.GetClock(), disk: c.node.Disk(), used: reply.GetDisk(), jobs: reply.GetCoordinator().GetJobs(),
		machines: c.inventory.Machines(), restored: c.restores.RestoredAt(), audit: c.audit.Err(), offline: c.gather.OfflinePCs(),
	}
	h.jobTables, h.records = c.admit.JobTables()
	h.waiting, h.register = c.waitingMachines()
	for _, m := range c.node.Members() {
		switch {
		case m.Role != peer.Agent:
			continue
		case m.Draining && slices.ContainsFunc(h.machines, func(e *gridv1.EnrolledMachine) bool {
			return e.GetEntry().GetDrained() && jobs.AgentID(e.GetId()) == m.ID
		}):
			h.drained++
		case slices.ContainsFunc(h.machines, func(e *gridv1.EnrolledMachine) bool { return e.GetTooOld() && jobs.AgentID(e.GetId()) == m.ID }):
			h.tooOld++
		case m.Draining:
			h.draining++
		case !m.Reachable:
			h.unreachable++
		case m.Eligible():
			h.reachable++
			if m.Class == peer.AlwaysOn {
				h.servers++
			}
		}
		h.agents++
	}
	return h
}

// sleepProblem returns the text of a running job's notice about PCs that sleep while they work, or "" if no job has one.
func (c *Coordinator) sleepProblem(machines []*gridv1.EnrolledMachine) string {
	for _, j := range c.node.Store.RunnableJobs() {
		count := c.gather.Polled(j)
		if count.Open == 0 {
			continue
		}
		for _, n := range c.timingNotices(j, nil, web.Job{Open: count.Open, CPU: count.CPU}, why.CountWithoutKeepAwake(machines, j.Manifest)) {
			if n.Kind == timing.Sleep {
				return n.Text
			}
		}
	}
	return ""
}

// onlyAsleep reports whether sleep alone explains a lack of agents: no always-on agent is missing, and the offline PCs would bring
// the pool to two agents or more.
func (h health) onlyAsleep() bool {
	enrolledServers := lists.Count(h.machines, func(m *gridv1.EnrolledMachine) bool { return peer.Class(m.GetClass()) == peer.AlwaysOn })
	return h.servers >= enrolledServers && h.reachable+h.offline >= 2
}

// isServerOff reports whether an always-on agent is off, unless an operator has drained it or another problem explains that.
func isServerOff(m *gridv1.EnrolledMachine) bool {
	return peer.Class(m.GetClass()) == peer.AlwaysOn && !m.GetOn() && !why.IsDrained(m) && !why.IsGone(m)
}

// machineProblems describes the machines that need approval, are off, replaced, absent or faulty, cannot write, or cannot be woken.
func machineProblems(machines []*gridv1.EnrolledMachine, waiting []admission.WaitingKey, now time.Time) []string {
	out := approvalProblems(waiting, machines)
	machines = slices.DeleteFunc(slices.Clone(machines), func(m *gridv1.EnrolledMachine) bool { return isWaiting(m, waiting) })
	type machine = *gridv1.EnrolledMachine
	where := func(is func(machine) bool) []machine {
		return slices.DeleteFunc(slices.Clone(machines), func(m machine) bool { return !is(m) })
	}
	list := func(affected []machine, summary string, describe func(machine)) {
		for _, m := range affected[:min(len(affected), maxMachinesListed)] {
			describe(m)
		}
		if len(affected) > maxMachinesListed {
			out = append(out, fmt.Sprintf("%d machines %s: gridctl nodes --all lists them", len(affected), summary))
		}
	}
	list(where(isServerOff), "in all are always-on and off", func(m machine) {
		out = append(out, fmt.Sprintf("the always-on agent on %s (%s) is off: start it, or revoke it if it is gone",
			cmp.Or(m.GetEntry().GetDetails().GetHost(), "an unknown host"), jobs.AgentID(m.GetId()).Short()))
	})
	list(where(func(m machine) bool { return why.IsReplaced(m) }), "in all were probably reinstalled", func(m machine) {
		out = append(out, why.DescribeGone(m.GetId(), m.GetEntry().GetDetails().GetHost(), m))
	})
	if absent := where(func(m machine) bool { return isAbsentFor(m, int64(minAbsence/time.Second), now) }); len(absent) > 0 {
		out = append(out, fmt.Sprintf("%s off for more than %d days; to list them: gridcoordinator revoke --absent %[2]dd --dry-run",
			program.Count(len(absent), "machine"), minAbsence/day))
	}
	list(where(func(m machine) bool { return why.DiskProblem(m) != "" }), "in all cannot write to their disks", func(m machine) {
		out = append(out, why.DiskProblem(m))
	})
	list(why.Faulty(machines), "are faulty in all", func(m machine) {
		for _, f := range m.GetEntry().GetFaults() {
			out = append(out, why.DescribeFault(m, f))
		}
	})
	list(where(why.IgnoresWakes), "in all do not answer wake packets", func(m machine) { out = append(out, why.WakeProblem(m)) })
	return out
}

// problems says what the operator should look at, a sentence each, the worst first.
func problems(h health) []string {
	var out []string
	add := func(is bool, format string, args ...any) {
		if is && len(out) < maxListed {
			out = append(out, fmt.Sprintf(format, args...))
		}
	}
	add(h.disk != nil, "this coordinator cannot write to its state folder: %v", h.disk)
	add(h.records != nil, "this coordinator cannot count its jobs: %v", h.records)
	add(h.register != nil, "this coordinator cannot read its register of keys: %v", h.register)
	add(!h.restored.IsZero() && h.now.Sub(h.restored) < restoreWarning, "on %s this coordinator was found to be restored from a backup or snapshot: "+
		"earlier tokens are void and groups are suspended; check gridcoordinator keys, gridctl nodes --all and gridctl group list", h.restored.Format(time.DateOnly))
	add(h.audit != nil, "the audit log cannot be written, so its events wait in memory: %v", h.audit)
	add(h.reachable == 0 && !h.onlyAsleep(), "no agent can be reached: jobs wait until one can")
	add(h.reachable == 1 && !h.onlyAsleep(), "only one agent can be reached: results are on one machine only")
	add(h.upgradeHalt != "", "the upgrade of the agents has halted: %s; see gridctl upgrade status", h.upgradeHalt)
	add(h.unreachable > 0, "peers cannot reach %d of %s: such agents store no data; open their port, or set --advertise",
		h.unreachable, program.Count(h.agents, "agent"))
	add(h.draining > 0, "%d of %s draining: such agents store no new data, for example on a metered network", h.draining, program.Count(h.agents, "agent"))
	add(h.drained > 0, "%d of %s drained: such agents take no work or data until gridctl undrain", h.drained, program.Count(h.agents, "agent"))
	add(h.tooOld > 0, "on %d of %s, %s; gridctl nodes names them, and has the remedy", h.tooOld, program.Count(h.agents, "agent"), why.TooOld.Text)
	add(h.sleep != "", "%s: %s; gridctl nodes --all -o wide marks them with sleep_timeout", h.sleep, timing.KeepAwakeRemedy)
	add(h.clock.GetOff(), "this machine's clock is off: nothing is expired or deleted here until it is right")
	add(h.now.After(h.issuer), "the issuing certificate ended on %s: gridcoordinator reissue", h.issuer.Format(time.DateOnly))
	add(!h.now.After(h.issuer) && h.issuer.Sub(h.now) < issuerWarning, "the issuing certificate ends on %s: gridcoordinator reissue", h.issuer.Format(time.DateOnly))
	for _, table := range h.jobTables {
		problem := table.Problem()
		add(problem != "", "%s", problem)
	}
	quota, bytes := h.used.GetQuota(), h.used.GetBytes()
	add(quota > 0 && bytes > quota/10*9, "blobs take %s of the %s that max_disk_mib allows", program.Bytes(bytes), program.Bytes(quota))
	for _, m := range h.machines {
		add(len(m.GetClones()) > 0, "the state folder of agent %.4x is cloned on %s: on each copy, stop the agent, delete the folder and join again",
			m.GetId(), strings.Join(m.GetClones(), ", "))
	}
	for _, text := range append(machineProblems(h.machines, h.waiting, h.now), h.mail...) {
		add(true, "%s", text)
	}
	for _, j := range h.jobs {
		name := j.GetName()
		switch {
		case j.GetState() == web.Cancelled || j.GetState() == web.Sealed:
		case j.GetSeeded() == 0 && j.GetWhy() != "" && h.reachable > 0:
			add(true, "job %s cannot be handed over: %s", name, j.GetWhy())
		case j.GetSeeded() > 0 && j.GetState() == web.Unknown && h.reachable > 0:
			add(true, "job %s: not all of its stewards have answered", name)
		}
	}
	add(h.rootKey, "root-key.pem is in the state folder, and a thief could take over the grid with it: move it to a safe place")
	return out
}
