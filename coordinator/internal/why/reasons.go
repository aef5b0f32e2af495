package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// Reason is an obstacle in words, and the number of agents that have it.
type Reason struct {
	Code   string  `json:"code"` // such as "memory"; "none" for agents that can run the job
	Agents int     `json:"agents"`
	Text   string  `json:"text"`
	Remedy string  `json:"remedy,omitempty"`
	Causes []Cause `json:"causes,omitempty"` // as far as the agents report them, the most common first
}

// Explanation is the coordinator's answer to why a job waits.
type Explanation struct {
	Reasons []Reason // of the agents that are online
	Offline Offline
	// WithoutKeepAwake is the result of CountWithoutKeepAwake.
	WithoutKeepAwake int
}

// Explain describes a job's obstacles and the offline PCs that could run it.
func Explain(m *manifest.Manifest, counts *gridv1.JobObstacles) Explanation {
	offline := Offline{
		WithWake: int(counts.GetOfflineWithWake()), WithoutWake: int(counts.GetOfflineWithoutWake()), NoneWakeable: counts.GetNoneWakeable(),
	}
	return Explanation{Reasons: Reasons(m, counts), Offline: offline, WithoutKeepAwake: int(counts.GetWithoutKeepAwake())}
}

// Summary explains a waiting job in one line. It is empty if no agent has an obstacle and no PC is offline.
func (e Explanation) Summary() string {
	parts := e.Offline.Notes()
	if online := Summary(e.Reasons); online != "" {
		parts = slices.Insert(parts, 0, online)
	}
	return strings.Join(parts, "; ")
}

// Reasons describes a job's obstacles, the most common first.
func Reasons(m *manifest.Manifest, counts *gridv1.JobObstacles) []Reason {
	reasons := []Reason{}
	for _, c := range counts.GetCounts() {
		r := Reason{Code: strings.ToLower(strings.TrimPrefix(c.GetObstacle().String(), "OBSTACLE_")), Agents: int(c.GetAgents())}
		r.Text, r.Remedy = describe(c.GetObstacle(), m)
		for _, cause := range c.GetCauses() {
			r.Causes = append(r.Causes, Cause{describeProblem(cause.GetProblem()), int(cause.GetAgents())})
		}
		reasons = append(reasons, r)
	}
	slices.SortStableFunc(reasons, func(a, b Reason) int { return cmp.Compare(b.Agents, a.Agents) })
	return reasons
}

// Summary lists the obstacles in one line. It is empty if no agent has one.
func Summary(reasons []Reason) string {
	if len(reasons) == 0 {
		return "no agent is online to run it"
	}
	var parts []string
	if agentsWith(reasons, "group") > 0 && agentsWith(reasons, "group", "version") == agentsIn(reasons) {
		parts = append(parts, "no machine of its group that can run it is online")
	}
	for _, r := range reasons {
		if r.Code != "none" && r.Code != "group" {
			agents := program.Count(r.Agents, "agent")
			if len(r.Causes) > 0 {
				agents += fmt.Sprintf("; on %d, %s", r.Causes[0].Agents, r.Causes[0].Text)
			}
			parts = append(parts, fmt.Sprintf("%s (%s)", r.Text, agents))
		}
	}
	return strings.Join(parts, "; ")
}

func agentsIn(reasons []Reason) (n int) {
	for _, r := range reasons {
		n += r.Agents
	}
	return n
}

func describe(o gridv1.Obstacle, m *manifest.Manifest) (text, remedy string) {
	switch o {
	case gridv1.Obstacle_OBSTACLE_NONE:
		return "running the job, or ready to", ""
	case gridv1.Obstacle_OBSTACLE_VERSION:
		return "gridagent is too old for this job", "ask the operator to upgrade the agents"
	case gridv1.Obstacle_OBSTACLE_GROUP:
		return "not in the job's group when it was submitted", "if the machines that it was encrypted for are revoked or gone, cancel it and submit it again"
	case gridv1.Obstacle_OBSTACLE_PLATFORM:
		return "the platform is not " + strings.Join(m.Platforms, " or "), "add the pool's platform to platforms in job.yaml, which gridctl parallel writes with --save"
	case gridv1.Obstacle_OBSTACLE_NATIVE_OFF:
		return "native programs are not allowed", "ask the operator to run gridagent join --native --start on the PCs"
	case gridv1.Obstacle_OBSTACLE_SANDBOX:
		return "the sandbox for native programs does not work", "the operator finds the PCs in gridctl nodes --all, and the details with gridagent doctor"
	case gridv1.Obstacle_OBSTACLE_POLICY:
		return "the PC's policy refuses this job", ""
	case gridv1.Obstacle_OBSTACLE_MEMORY:
		return "less than " + program.Bytes(m.Memory) + " of memory for units", "lower memory in job.yaml, or --memory of gridctl parallel"
	case gridv1.Obstacle_OBSTACLE_CORES:
		return fmt.Sprintf("fewer than %d cores for units", m.UnitCores()), "lower cores in job.yaml"
	case gridv1.Obstacle_OBSTACLE_DISK:
		return "disk space for the grid is full", "fetch and seal finished jobs (gridctl results JOB --seal), cancel jobs, or raise the agents' --disk-gib so that this job's files fit"
	case gridv1.Obstacle_OBSTACLE_COMMAND:
		return "the command is not installed", "check its spelling, or add its package to packages in job.yaml, or to -p of gridctl parallel"
	case gridv1.Obstacle_OBSTACLE_REGION:
		needs, flags := m.Needs().Describe() // Those of a confidential job are secret.
		return "the PC lacks " + cmp.Or(needs, "the job's time zone or locale"),
			"to run without it, submit the job with " + cmp.Or(flags, "--env TZ=UTC or --env LC_ALL=C.UTF-8 or both")
	case gridv1.Obstacle_OBSTACLE_SCRIPTS:
		return "a package has an installation script, and the sandbox cannot run scripts",
			"use PCs of another platform, or leave the package out; the operator finds its script in gridagent status"
	case gridv1.Obstacle_OBSTACLE_FIREWALL:
		return "connections between agents fail, as they do for a short time after a PC goes off", "if it lasts, the operator finds the cause in gridctl nodes --all"
	case gridv1.Obstacle_OBSTACLE_FAULT:
		return "fetching or starting the job failed and will be retried", "the operator finds the cause in gridagent status"
	case gridv1.Obstacle_OBSTACLE_UNKNOWN_JOB:
		return "the job has not arrived yet, or the agent is drained", ""
	case gridv1.Obstacle_OBSTACLE_NO_CORES_OFFERED:
		return "no cores offered, as of up to ten minutes ago: for example in use by the owner, paused or drained", ""
	case gridv1.Obstacle_OBSTACLE_OTHER_JOB:
		return "another job has its turn first", "jobs take turns as units end; gridctl priority orders your own"
	case gridv1.Obstacle_OBSTACLE_NO_ANSWER:
		return "no answer: a PC that has just gone off or to sleep, or one that hangs", ""
	case gridv1.Obstacle_OBSTACLE_UNITS_FAIL:
		return "units fail there that succeed on other PCs", "other PCs run them; the operator finds the faulty ones in gridctl nodes --all"
	case gridv1.Obstacle_OBSTACLE_FAILURES_UNEXPLAINED:
		return "units failed there, and have yet to succeed on another PC", "if no other PC takes them, or they fail everywhere, gridctl logs JOB --failed shows why"
	case gridv1.Obstacle_OBSTACLE_FETCHING:
		if m.IsNative() {
			return "fetching the job's files", ""
		}
		return "fetching the job's files or compiling its program", ""
	case gridv1.Obstacle_OBSTACLE_INSTALLING:
		return "installing packages", ""
	}
	return "a reason that this version does not know", "upgrade gridctl"
}

// Waiting reports whether no unit of a job can be running, given the number of agents that hold leases. Those agents may
// still be preparing the job, or have full disks.
func Waiting(reasons []Reason, lessees int) bool {
	preparing := Preparing(reasons)
	return lessees <= preparing || agentsWith(reasons, "none") == 0 && preparing+agentsWith(reasons, "disk", "firewall") > 0
}

// Preparing counts the agents that are fetching or installing a job.
func Preparing(reasons []Reason) int { return agentsWith(reasons, "fetching", "installing") }

// Unleased explains why no agent holds a lease although some have no obstacle. It is empty in any other case. The causes are
// not told apart, because the first would show that an owner has just returned.
func Unleased(reasons []Reason, lessees int) string {
	if lessees > 0 || agentsWith(reasons, "none") == 0 {
		return ""
	}
	return "Some agents seem ready, but none has taken a unit. A PC that stops offering cores still seems ready for up to ten minutes. " +
		"After a failure, or when a steward stops answering, units can also wait for about a minute."
}

func agentsWith(reasons []Reason, codes ...string) (agents int) {
	for _, r := range reasons {
		if slices.Contains(codes, r.Code) {
			agents += r.Agents
		}
	}
	return agents
}
