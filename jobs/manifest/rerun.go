package manifest

import (
	"slices"

	"idlegrid/jobs"
)

// Rerun names the units of an earlier job that a job runs again, with the same arguments, files and seeds.
type Rerun struct {
	Of    jobs.JobID
	Total uint64   // the number of units in that job
	Units []uint64 // for each unit of this job, its number in that one; ascending
}

// RerunOf returns the manifest of a job that reruns some units of m, whose ID is id. The caller may change its name, times
// and limits; none of them affects the seeds.
func (m *Manifest) RerunOf(id jobs.JobID, units []uint64) *Manifest {
	again := *m
	again.Rerun = &Rerun{Of: id, Total: m.Units, Units: units}
	again.Units, again.Bundle, again.Combine = uint64(len(units)), 1, nil
	again.Unobserved, again.Reused = m.IsNative(), 0
	again.Features = append(slices.Clone(m.Features), featureRerun)
	return &again
}

// Original returns the number that a unit has in the job that was first submitted.
func (m *Manifest) Original(unit uint64) uint64 {
	if m.Rerun == nil {
		return unit
	}
	return m.Rerun.Units[unit]
}

func (m *Manifest) checkRerun() string {
	r := m.Rerun
	if r == nil {
		return ""
	}
	if uint64(len(r.Units)) != m.Units || r.Total > MaxUnits {
		return "rerun: expected one number for each unit"
	}
	for i, unit := range r.Units {
		if unit >= r.Total || i > 0 && unit <= r.Units[i-1] {
			return "rerun: expected ascending units of the original job"
		}
	}
	return ""
}
