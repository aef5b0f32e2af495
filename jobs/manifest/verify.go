package manifest

import (
	"encoding/binary"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// CheckOf is RerunOf for a job that verifies the results of m on other agents than those in avoid. Its Rerun.Of is a hash of id,
// so that clients and coordinators of every release keep it apart from the job's retries.
func (m *Manifest) CheckOf(id jobs.JobID, units []uint64, avoid []jobs.AgentID) *Manifest {
	check := m.RerunOf(CheckTarget(id), units)
	check.VerifyPercent = 0
	check.Avoid = lists.Map(avoid, keyPrefix)
	slices.Sort(check.Avoid)
	check.Avoid, check.Features = slices.Compact(check.Avoid), append(check.Features, featureAvoid)
	return check
}

// IsCheckOf reports whether the manifest comes from CheckOf for that job.
func (m *Manifest) IsCheckOf(id jobs.JobID) bool {
	return m.Rerun != nil && m.Rerun.Of == CheckTarget(id)
}

// Avoids reports whether an agent must not run the job.
func (m *Manifest) Avoids(agent jobs.AgentID) bool {
	_, found := slices.BinarySearch(m.Avoid, keyPrefix(agent))
	return found
}

// CheckTarget returns the Rerun.Of of the jobs that verify a job.
func CheckTarget(id jobs.JobID) jobs.JobID {
	return jobs.JobID(jobs.DigestOf(append([]byte("check of "), id[:]...)))
}

// keyPrefix lets thousands of agents fit into a manifest. A collision only keeps one more agent from the job.
func keyPrefix(agent jobs.AgentID) uint32 { return binary.BigEndian.Uint32(agent[:]) }

// IsValidTolerance reports whether a number may be a Manifest.Tolerance.
func IsValidTolerance(tolerance float64) bool { return tolerance >= 0 && tolerance < 1 }

func (m *Manifest) checkVerify() string {
	validPercent := m.VerifyPercent >= 0 && m.VerifyPercent <= 100 // false for NaN
	switch {
	case !slices.IsSorted(m.Avoid):
		return "avoid: expected ascending order"
	case !validPercent:
		return "verify: expected 0 to 100 percent"
	case !IsValidTolerance(m.Tolerance):
		return "tolerance: expected 0 to below 1"
	}
	return ""
}
