package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxCauses bounds the causes that are listed for one obstacle.
const maxCauses = 8

// Problem is a warning or fault of gridagent doctor, in words. It does not name the machine.
type Problem struct {
	Code    string `json:"code"`  // such as "noexec"
	Fault   bool   `json:"fault"` // false: a warning
	Setting string `json:"setting,omitempty"`
	Text    string `json:"text"`
	Remedy  string `json:"remedy"` // for the operator
}

// TooOld is the problem of a machine with gridv1.EnrolledMachine.TooOld. It does not come from gridagent doctor.
var TooOld = Problem{
	Code: "too_old", Fault: true, Text: "gridagent is older than " + peer.OldestRelease + ", so it is drained until it is upgraded",
	Remedy: "upgrade gridagent; until then, stop it if gridctl nodes shows it as ready, because version 0.0.723 ignores drains",
}

// IsDrained reports whether an operator has drained a machine, or the coordinator has because its agent is too old.
func IsDrained(m *gridv1.EnrolledMachine) bool { return m.GetEntry().GetDrained() || m.GetTooOld() }

// Cause is a problem that explains an obstacle, and the number of agents that have both.
type Cause struct {
	Problem
	Agents int `json:"agents"`
}

func describeProblem(p *gridv1.MachineProblem) Problem {
	kind, known := problemKinds[p.GetKind()]
	if !known {
		kind = problemKind{text: "a problem that this version does not know", remedy: askDoctor}
	}
	return Problem{
		Code:  strings.ToLower(strings.TrimPrefix(p.GetKind().String(), "PROBLEM_KIND_")),
		Fault: p.GetFault(), Setting: p.GetSetting(),
		Text: strings.Replace(kind.text, "{}", cmp.Or(p.GetSetting(), kind.unnamed), 1), Remedy: kind.remedy,
	}
}

// Problems describes the problems of an enrolled machine, as of its last check-in.
func Problems(m *gridv1.EnrolledMachine) (problems []Problem) {
	if m.GetLeft() || IsGone(m) { // They would be taken for those of a successor.
		return nil
	}
	if m.GetTooOld() {
		problems = append(problems, TooOld)
	}
	return append(problems, lists.Map(m.GetEntry().GetDetails().GetProblems(), describeProblem)...)
}

// IsImpaired reports whether a machine with these problems has a fault, and not only warnings.
func IsImpaired(problems []Problem) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return p.Fault })
}

// SandboxState is the state of a machine's sandbox for an operator's table. It is MachineDetails.sandbox, except that a sandbox that
// cannot run jobs with packages is "limited" instead of "ready".
func SandboxState(m *gridv1.EnrolledMachine) string {
	details := m.GetEntry().GetDetails()
	if details.GetSandbox() == "ready" && slices.ContainsFunc(details.GetProblems(), func(p *gridv1.MachineProblem) bool {
		return p.GetFault() && explains(p, gridv1.Obstacle_OBSTACLE_SANDBOX)
	}) {
		return "limited"
	}
	return details.GetSandbox()
}

func explains(p *gridv1.MachineProblem, o gridv1.Obstacle) bool {
	kind := problemKinds[p.GetKind()]
	return slices.Contains(kind.explains, o) && (p.GetFault() || !kind.faultOnly)
}

// problemsByAgent returns the problems of the agents that are online. Gossip shows a blocked port before the next check-in does.
func problemsByAgent(agents []peer.Member, machines []*gridv1.EnrolledMachine) map[jobs.AgentID][]*gridv1.MachineProblem {
	problems := map[jobs.AgentID][]*gridv1.MachineProblem{}
	for _, m := range machines {
		problems[jobs.AgentID(m.GetId())] = m.GetEntry().GetDetails().GetProblems()
	}
	blocked := &gridv1.MachineProblem{Kind: gridv1.ProblemKind_PROBLEM_KIND_TCP_BLOCKED, Fault: true}
	for _, m := range agents {
		if !m.Reachable && !slices.ContainsFunc(problems[m.ID], func(p *gridv1.MachineProblem) bool { return proto.Equal(p, blocked) }) {
			problems[m.ID] = append(slices.Clip(problems[m.ID]), blocked)
		}
	}
	return problems
}

// countCauses counts the problems that explain one obstacle, among the agents that have it.
func countCauses(o gridv1.Obstacle, obstacles map[jobs.AgentID]gridv1.Obstacle, problems map[jobs.AgentID][]*gridv1.MachineProblem) []*gridv1.ProblemCount {
	counts := map[Problem]*gridv1.ProblemCount{}
	var causes []*gridv1.ProblemCount
	for id, obstacle := range obstacles {
		for _, p := range problems[id] {
			if obstacle != o || !explains(p, o) {
				continue
			}
			key := describeProblem(p)
			if counts[key] == nil {
				counts[key] = &gridv1.ProblemCount{Problem: p}
				causes = append(causes, counts[key])
			}
			counts[key].Agents++
		}
	}
	slices.SortFunc(causes, func(a, b *gridv1.ProblemCount) int {
		return cmp.Or(cmp.Compare(b.GetAgents(), a.GetAgents()), cmp.Compare(a.GetProblem().GetKind(), b.GetProblem().GetKind()),
			cmp.Compare(a.GetProblem().GetSetting(), b.GetProblem().GetSetting()))
	})
	return causes[:min(len(causes), maxCauses)]
}

// DiskProblem describes a machine that is on and whose disk is full or hangs. It returns "" for any other.
func DiskProblem(m *gridv1.EnrolledMachine) string {
	isDiskError := func(p *gridv1.MachineProblem) bool { return p.GetKind() == gridv1.ProblemKind_PROBLEM_KIND_DISK_ERROR }
	details := m.GetEntry().GetDetails()
	if !m.GetOn() || !slices.ContainsFunc(details.GetProblems(), isDiskError) {
		return ""
	}
	return fmt.Sprintf("%s (%.4x) cannot write to its state folder, because the disk is full, hangs or has failed: run gridagent doctor on it",
		cmp.Or(details.GetHost(), "a machine without a host name"), m.GetId())
}
