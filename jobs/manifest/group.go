package manifest

import (
	"bytes"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
	gridv1 "idlegrid/proto/grid/v1"
)

// MaxGroupMachines bounds the machines of a group, which every manifest of the group's jobs lists.
const MaxGroupMachines = 500

// Group restricts a job to the machines of one group, and makes it confidential. A job from a job.yaml has only the name.
// Package confidential encrypts it, and fills in the other fields.
type Group struct {
	Name    string
	Members []MemberID // ascending
	// SubmitterKey is the job's key, encrypted for the submitter.
	SubmitterKey []byte
}

// MemberID is the beginning of an agent's ID.
type MemberID [16]byte

// MemberIDOf returns the form in which a Group lists an agent.
func MemberIDOf(agent jobs.AgentID) MemberID { return MemberID(agent[:len(MemberID{})]) }

// Compare orders IDs by their bytes.
func (a MemberID) Compare(b MemberID) int { return bytes.Compare(a[:], b[:]) }

// NameOrEmpty returns the group's name, or "" for a nil Group.
func (g *Group) NameOrEmpty() string {
	if g == nil {
		return ""
	}
	return g.Name
}

// Admits reports whether an agent may run a job of the group. A nil Group admits all agents.
func (g *Group) Admits(agent jobs.AgentID) bool {
	if g == nil {
		return true
	}
	_, found := slices.BinarySearchFunc(g.Members, MemberIDOf(agent), MemberID.Compare)
	return found
}

// MayRunOn reports whether the job is open to an agent: that is in its group, if it has one, and is not avoided.
func (m *Manifest) MayRunOn(agent jobs.AgentID) bool {
	return m.Group.Admits(agent) && !m.Avoids(agent)
}

// IsEncrypted reports whether this is the public manifest of a confidential job. Its program and inputs are ciphertext.
func (m *Manifest) IsEncrypted() bool { return m.Group != nil && len(m.Group.SubmitterKey) > 0 }

// CheckSubmittable returns an error for a group's job that is not encrypted.
func (m *Manifest) CheckSubmittable() error {
	if (m.Group != nil || slices.Contains(m.Features, FeatureConfidential)) && !m.IsEncrypted() {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "job %s belongs to a group, but is not encrypted", m.Name), "submit it with a current gridctl")
	}
	return nil
}

// CheckGroupName returns an error unless a group may have this name.
func CheckGroupName(name string) error {
	if !IsValidName(name) {
		return jobs.Errorf(jobs.Invalid, "group name %q: expected %s", yamlfile.Clip(name), NameRule)
	}
	return nil
}

func (m *Manifest) checkGroup() string {
	g := m.Group
	switch {
	case g == nil:
	case !IsValidName(g.Name):
		return "group: expected " + NameRule
	case !slices.Contains(m.Features, FeatureConfidential): // Older agents would run the job.
		return "group: the feature " + FeatureConfidential + " is missing"
	case len(g.Members) > MaxGroupMachines || !slices.IsSortedFunc(g.Members, MemberID.Compare):
		return "group: expected at most 500 machines, in ascending order"
	}
	return ""
}

func (g *Group) toProto() *gridv1.JobGroup {
	if g == nil {
		return nil
	}
	p := &gridv1.JobGroup{Name: g.Name, SubmitterKey: g.SubmitterKey}
	for _, id := range g.Members {
		p.Members = append(p.Members, id[:]...)
	}
	return p
}

func (m *Manifest) groupFromProto(p *gridv1.JobGroup) error {
	if p == nil {
		return nil
	}
	if len(p.GetMembers())%len(MemberID{}) != 0 {
		return jobs.Errorf(jobs.Invalid, "manifest: group: expected IDs of %d bytes", len(MemberID{}))
	}
	m.Group = &Group{Name: p.GetName(), SubmitterKey: p.GetSubmitterKey()}
	for id := range slices.Chunk(p.GetMembers(), len(MemberID{})) {
		m.Group.Members = append(m.Group.Members, MemberID(id))
	}
	return nil
}
