package steward

import (
	"time"

	gridv1 "idlegrid/proto/grid/v1"
)

// maxReportedMs caps each time in a heartbeat at a year, so that sums cannot overflow.
const maxReportedMs = uint64(365 * 24 * time.Hour / time.Millisecond)

// progress is how far an agent's run of a bundle has come. See gridv1.RunProgress.
type progress struct {
	checkpoint, kept, running, otherUnits time.Duration
	copy, stalled, hindered, exact        bool
	cpuShare                              float64 // CPU time for each core, relative to run time; 0: unknown
}

// ownTime returns how long the run has lasted on its present agent.
func (p progress) ownTime() time.Duration { return p.kept + p.running }

// progressFromProto decodes a heartbeat's progress, by bundle. It ignores the entries beyond MaxLease.
func progressFromProto(list []*gridv1.RunProgress) map[uint64]progress {
	duration := func(ms uint64) time.Duration { return fromMillis(min(ms, maxReportedMs)) }
	byBundle := map[uint64]progress{}
	for _, p := range list[:min(len(list), MaxLease)] {
		byBundle[p.GetBundle()] = progress{
			checkpoint: duration(p.GetCheckpointMs()), kept: duration(p.GetKeptMs()), running: duration(p.GetRunningMs()),
			otherUnits: duration(p.GetOtherUnitsMs()), cpuShare: float64(p.GetCpuUsPerSecond()) / 1e6,
			copy: p.GetCopy(), stalled: p.GetStalled(), hindered: p.GetHindered(), exact: p.GetExact(),
		}
	}
	return byBundle
}

// progressAt extrapolates the last reported progress.
func (g grant) progressAt(now time.Time) progress {
	p := g.reported
	if p.running > 0 {
		p.running += now.Sub(g.reportedAt)
	}
	return p
}

// recordProgress applies a heartbeat to one of the agent's leases. A bundle without progress has not started, or only just.
func (r *round) recordProgress(bundle uint64, g *grant) {
	p, listed := r.ask.progress[bundle]
	if !listed {
		p.copy = g.reported.copy
	}
	if p.running > 0 || p.otherUnits > g.reported.otherUnits {
		g.idleSince = time.Time{}
	} else if g.idleSince.IsZero() {
		g.idleSince = r.now
	}
	g.reported, g.reportedAt, g.isDescribed = p, r.now, r.ask.notStarted || len(r.ask.progress) > 0
}
