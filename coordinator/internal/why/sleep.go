package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// wakeFailureLimit is the number of unanswered wakes in a row at which the operator is notified.
const wakeFailureLimit = 3

// Offline counts the enrolled office PCs that are asleep or off, by whether their policy lets the grid wake them.
type Offline struct {
	WithWake    int `json:"with_wake"`
	WithoutWake int `json:"without_wake"`
	// NoneWakeable is set if no packet can wake any of the PCs in WithWake to run the job now.
	NoneWakeable bool `json:"none_wakeable,omitempty"`
}

// Wakeable reports whether the grid can wake a PC for the job now.
func (o Offline) Wakeable() bool { return o.WithWake > 0 && !o.NoneWakeable }

// CountOffline counts the offline PCs that a job is open to, or all of them if job is nil. It leaves out drained PCs and those
// that the grid cannot wake whatever their policy is.
func CountOffline(machines []*gridv1.EnrolledMachine, job *manifest.Manifest) (o Offline) {
	for _, m := range machines {
		switch {
		case !isAbsent(m) || !supportsWake(m) || job != nil && !IsOpenTo(job, m):
		case m.GetEntry().GetDetails().GetWake():
			o.WithWake++
		default:
			o.WithoutWake++
		}
	}
	return o
}

// CountWithoutKeepAwake counts the office PCs that a job is open to, and that go to sleep while they work. Agents report that as a
// warning about their sleep timeout. A fault means that the PC sleeps before it starts to work, which keep_awake does not cure.
func CountWithoutKeepAwake(machines []*gridv1.EnrolledMachine, job *manifest.Manifest) (pcs int) {
	sleepsAtWork := func(p *gridv1.MachineProblem) bool {
		return p.GetKind() == gridv1.ProblemKind_PROBLEM_KIND_SLEEP_TIMEOUT && !p.GetFault()
	}
	for _, m := range machines {
		if peer.Class(m.GetClass()) == peer.Office && IsInService(m) &&
			slices.ContainsFunc(m.GetEntry().GetDetails().GetProblems(), sleepsAtWork) && IsOpenTo(job, m) {
			pcs++
		}
	}
	return pcs
}

// isAbsent reports whether a machine is offline, and would take work if it returned.
func isAbsent(m *gridv1.EnrolledMachine) bool { return !m.GetOn() && IsInService(m) }

// IsInService reports whether a machine has not left, and is neither drained nor replaced.
func IsInService(m *gridv1.EnrolledMachine) bool {
	return !m.GetLeft() && !IsDrained(m) && !IsReplaced(m)
}

// supportsWake reports whether the policy key wake can have an effect on a machine. An unknown system is assumed to support it.
func supportsWake(m *gridv1.EnrolledMachine) bool {
	system, _, _ := strings.Cut(m.GetEntry().GetDetails().GetPlatform(), "/")
	return peer.Class(m.GetClass()) == peer.Office && slices.Contains([]string{"linux", "windows", ""}, system)
}

// IsOpenTo reports whether a job's group and platforms allow a machine to run it.
func IsOpenTo(job *manifest.Manifest, m *gridv1.EnrolledMachine) bool {
	return job.MayRunOn(jobs.AgentID(m.GetId())) &&
		(!job.IsNative() || slices.Contains(job.Platforms, m.GetEntry().GetDetails().GetNativePlatform()))
}

// Notes describes each count that is not zero, with the remedy.
func (o Offline) Notes() (notes []string) {
	if o.Wakeable() {
		notes = append(notes, program.Count(o.WithWake, "office PC")+" asleep or off; the grid wakes PCs when the work is worth it")
	} else if o.WithWake > 0 {
		notes = append(notes, program.Count(o.WithWake, "office PC")+" asleep or off, and none can be woken for this job now: each is off, paused, "+
			"outside its hours, has too few cores or too little memory, or is where no packet reaches it and checks for work by its timer")
	}
	if o.WithoutWake > 0 {
		notes = append(notes, program.Count(o.WithoutWake, "office PC")+" asleep or off without permission to be woken: such PCs sleep "+
			"before they can work, unless the operator runs gridagent join --wake on them or sets the policy key wake")
	}
	return notes
}

// WakeState is a machine's wake setting for an operator's table: yes, no, limited or unanswered. It is empty if the grid cannot
// wake such a machine.
func WakeState(m *gridv1.EnrolledMachine) string {
	switch {
	case IgnoresWakes(m):
		return "unanswered"
	case len(wakeLimits(m)) > 0:
		return "limited"
	case m.GetEntry().GetDetails().GetWake():
		return "yes"
	case supportsWake(m):
		return "no"
	}
	return ""
}

// IgnoresWakes reports whether an enrolled machine allows waking, but repeatedly did not answer Wake-on-LAN packets.
func IgnoresWakes(m *gridv1.EnrolledMachine) bool {
	return !m.GetLeft() && m.GetEntry().GetDetails().GetWake() && m.GetEntry().GetUnansweredWakes() >= wakeFailureLimit
}

// wakeLimitTexts describes the values of MachineDetails.wake_limits.
var wakeLimitTexts = map[string]string{
	"battery":        "is never woken, because it has a battery",
	"modern-standby": "has Modern Standby, so it stays awake for work but may not wake for it",
	"no-sleep":       "has no usable sleep state",
	"no-packets":     "cannot be woken by packets",
	"no-timer":       "forbids or lacks wake timers",
}

// wakeLimits describes why a machine that allows waking may not wake, according to its own checks.
func wakeLimits(m *gridv1.EnrolledMachine) (texts []string) {
	if details := m.GetEntry().GetDetails(); details.GetWake() && !m.GetLeft() {
		for _, limit := range details.GetWakeLimits() {
			texts = append(texts, cmp.Or(wakeLimitTexts[limit], fmt.Sprintf("reports the wake limit %q", limit)))
		}
	}
	return texts
}

// WakeProblem describes a machine whose WakeState is limited or unanswered, and is empty for any other. It names the machine, so
// it is for operators only.
func WakeProblem(m *gridv1.EnrolledMachine) string {
	problems, remedy := wakeLimits(m), "run gridagent doctor on it"
	if IgnoresWakes(m) {
		problems = append(problems, "does not answer wake packets")
		remedy += ", and turn on Wake-on-LAN in its firmware and its network adapter"
	}
	if len(problems) == 0 {
		return ""
	}
	host := cmp.Or(m.GetEntry().GetDetails().GetHost(), "a machine without a host name")
	return fmt.Sprintf("%s (%.4x) %s: %s", host, m.GetId(), strings.Join(problems, "; it "), remedy)
}
