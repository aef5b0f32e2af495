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

// isAbsent reports whether a machine is offline, and would take work if it returned.
func isAbsent(m *gridv1.EnrolledMachine) bool {
	return !m.GetOn() && !m.GetLeft() && !m.GetEntry().GetDrained()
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

// WakeState is a machine's wake setting for an operator's table: yes, no or unanswered. It is empty if the grid cannot wake such a
// machine.
func WakeState(m *gridv1.EnrolledMachine) string {
	switch {
	case IgnoresWakes(m):
		return "unanswered"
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

// WakeProblem describes a machine for which IgnoresWakes holds, and is empty for any other. It names the machine, so it is for
// operators only.
func WakeProblem(m *gridv1.EnrolledMachine) string {
	if !IgnoresWakes(m) {
		return ""
	}
	return fmt.Sprintf("%s (%.4x) does not answer wake packets: run gridagent doctor on it, and turn on Wake-on-LAN in its firmware and its network adapter",
		cmp.Or(m.GetEntry().GetDetails().GetHost(), "a machine without a host name"), m.GetId())
}
