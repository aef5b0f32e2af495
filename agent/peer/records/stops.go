package records

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// addStop folds a verified record into the job. It replaces the list, because earlier copies of the Job share it.
func (j *Job) addStop(s *record.Stop) {
	units := slices.Concat(j.StoppedUnits(), s.Units)
	slices.Sort(units)
	j.stopped = new(slices.Compact(units))
}

// StoppedUnits returns the units of the job's Stop records in ascending order, as of when the Job was read from the store. Some
// may have finished first. The caller must not modify the list.
func (j Job) StoppedUnits() []uint64 {
	if j.stopped == nil {
		return nil
	}
	return *j.stopped
}

// IsStopped reports whether a unit is among StoppedUnits.
func (j Job) IsStopped(unit uint64) bool {
	_, found := slices.BinarySearch(j.StoppedUnits(), unit)
	return found
}

// verifyStops refuses a report of a stopped unit that no Stop record names. The refusal is temporary, because that record may yet arrive.
func (j Job) verifyStops(r *record.Report) error {
	for _, b := range r.Bundles {
		for i := range b.Units {
			if u := &b.Units[i]; ledger.IsStopped(u.Failure) && !j.IsStopped(u.Unit) {
				return jobs.Errorf(jobs.NotFound, "agent %s reports unit %d as stopped, but no Stop record names it", r.Author.Short(), u.Unit)
			}
		}
	}
	return nil
}

// StopReporters returns the agents that report a shard's stopped units if no worker does, in the order in which they do so.
func (j Job) StopReporters(shard uint32, members []peer.Member) []peer.Member {
	isOutsider := func(m peer.Member) bool { return !j.Manifest.Group.Admits(m.ID) }
	return peer.Stewards(jobs.ShardID{Job: j.ID, Shard: shard}, slices.DeleteFunc(slices.Clone(members), isOutsider))
}
