package inventory

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"idlegrid/coordinator/internal/throughput"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// faultLifetime is how long a fault is kept after its job last ran. It spans a long weekend.
	faultLifetime = 4 * 24 * time.Hour
	// maxFaults bounds the faults that are kept for one machine.
	maxFaults = 3
)

// UpdateFaults records the machines that stewards judge faulty, and deletes the faults that are cleared or have expired.
// It ignores agents that are not in the inventory.
func (s *Service) UpdateFaults(live []throughput.JobHealth) {
	running := map[jobs.JobID]bool{}
	listing := map[jobs.AgentID][]throughput.JobHealth{} // the jobs whose stewards list each agent
	for _, h := range live {
		running[h.Job.ID] = h.Running
		for id := range h.Unhealthy {
			listing[id] = append(listing[id], h)
		}
	}
	var affected []jobs.AgentID
	s.mu.Lock()
	for id, entry := range s.entries {
		if len(entry.GetFaults()) > 0 || len(listing[id]) > 0 {
			affected = append(affected, id)
		}
	}
	s.mu.Unlock()
	for _, id := range affected {
		_, err := s.update(id, func(e *gridv1.MachineEntry) { e.Faults = nextFaults(e.GetFaults(), id, listing[id], running) })
		if err != nil {
			s.log.Warn("cannot update the inventory", "agent", id, "err", err)
			return // The next round tries again.
		}
	}
}

// nextFaults returns a machine's faults after a round of summaries, the most recent first. It modifies faults.
func nextFaults(faults []*gridv1.MachineFault, id jobs.AgentID, listing []throughput.JobHealth, running map[jobs.JobID]bool) []*gridv1.MachineFault {
	listed := map[jobs.JobID]bool{}
	for _, h := range listing {
		listed[h.Job.ID] = true
		agent := h.Unhealthy[id]
		if !agent.Faulty {
			continue
		}
		hour := h.LastRan.Truncate(time.Hour).Unix()
		i := slices.IndexFunc(faults, func(f *gridv1.MachineFault) bool { return bytes.Equal(f.GetJob(), h.Job.ID[:]) })
		if i < 0 {
			i, faults = len(faults), append(faults, &gridv1.MachineFault{Job: h.Job.ID[:], JobName: printable(h.Job.Manifest.Name), Since: hour})
		}
		f := faults[i]
		f.LastSeen, f.Failures = max(f.GetLastSeen(), hour), max(f.GetFailures(), agent.Failures)
		f.Example = cmp.Or(printable(agent.Example), f.GetExample())
	}
	faults = slices.DeleteFunc(faults, func(f *gridv1.MachineFault) bool {
		job, err := jobs.JobIDFromBytes(f.GetJob())
		cleared := running[job] && !listed[job]
		return err != nil || cleared || time.Since(time.Unix(f.GetLastSeen(), 0)) > faultLifetime
	})
	slices.SortStableFunc(faults, func(a, b *gridv1.MachineFault) int {
		return cmp.Or(cmp.Compare(b.GetLastSeen(), a.GetLastSeen()), cmp.Compare(b.GetSince(), a.GetSince()))
	})
	return faults[:min(len(faults), maxFaults)]
}
