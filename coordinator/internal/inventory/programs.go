package inventory

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/tools"
	gridv1 "idlegrid/proto/grid/v1"
)

// Groups is the coordinator's list of groups.
type Groups interface {
	// Members returns the machines of a group. It fails unless the caller may see the group.
	Members(name string, who identity.Caller) (map[jobs.AgentID]bool, error)
}

// SetGroups must be called before the service answers calls. New cannot take the groups, because they depend on the inventory.
func (s *Service) SetGroups(groups Groups) { s.groups = groups }

// sanitizePrograms keeps only the programs of this coordinator's table, each once. That bounds the inventory and its replies.
func sanitizePrograms(d *gridv1.MachineDetails) (found, missing []string) {
	for _, name := range tools.Programs() {
		if slices.Contains(d.GetProgramsFound(), name) {
			found = append(found, name)
		} else if slices.Contains(d.GetProgramsMissing(), name) {
			missing = append(missing, name)
		}
	}
	return found, missing
}

// withoutPrograms replaces the machines' entries by copies that list no programs. Only counts leave the coordinator.
func withoutPrograms(machines []*gridv1.EnrolledMachine) []*gridv1.EnrolledMachine {
	for _, m := range machines {
		if m.GetEntry().GetDetails() != nil {
			m.Entry = proto.CloneOf(m.GetEntry())
			m.Entry.Details.ProgramsFound, m.Entry.Details.ProgramsMissing = nil, nil
		}
	}
	return machines
}

// candidates returns the machines that are on, were on in the last days, or can be woken. A group that is not empty limits them
// to its members.
func (s *Service) candidates(machines []*gridv1.EnrolledMachine, group string, who identity.Caller) (kept []*gridv1.EnrolledMachine, err error) {
	var members map[jobs.AgentID]bool
	if group != "" {
		if members, err = s.groups.Members(group, who); err != nil {
			return nil, err
		}
	}
	now := time.Now()
	wakeable := s.node.Waker.Wakeable(jobs.JobID{}, &manifest.Manifest{}) // for a job without requirements
	for _, m := range machines {
		id := jobs.AgentID(m.GetId())
		available := m.GetOn() || s.store.SeenLately(id, now) || slices.Contains(wakeable, id)
		if available && (group == "" || members[id]) {
			kept = append(kept, m)
		}
	}
	return kept, nil
}

// countPrograms sums the reports of those machines that could run a native job.
func countPrograms(machines []*gridv1.EnrolledMachine) *gridv1.ProgramCounts {
	counts := &gridv1.ProgramCounts{}
	found, missing := map[string]uint32{}, map[string]uint32{}
	for _, m := range machines {
		switch d := m.GetEntry().GetDetails(); {
		case !why.IsInService(m) || d.GetStoreOnly():
		case strings.HasPrefix(d.GetNativePlatform(), "linux-") || mayHaveLinuxSandbox(m):
			counts.LinuxMachines++
			for _, name := range d.GetProgramsFound() {
				found[name]++
			}
			for _, name := range d.GetProgramsMissing() {
				missing[name]++
			}
		case d.GetNativePlatform() != "":
			counts.OtherMachines++
		}
	}
	for _, name := range slices.Sorted(slices.Values(tools.Programs())) {
		if found[name]+missing[name] > 0 {
			counts.Reported = append(counts.Reported, &gridv1.ProgramCount{Name: name, Found: found[name], Missing: missing[name]})
		}
	}
	return counts
}

// mayHaveLinuxSandbox reports whether a machine is on, has yet to report on its sandbox, and is not known to run another system.
func mayHaveLinuxSandbox(m *gridv1.EnrolledMachine) bool {
	d := m.GetEntry().GetDetails()
	return m.GetOn() && d.GetSandbox() == "" && strings.HasPrefix(cmp.Or(d.GetPlatform(), "linux/"), "linux/")
}
