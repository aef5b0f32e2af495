package steward

import (
	"maps"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

const (
	// minTimed is the age from which a lease is timed, and the least lost work that counts as a restart.
	minTimed = time.Minute
	// maxFrozen exceeds the time for which a frozen unit keeps its lease by default. Stewards are not told that a unit is frozen,
	// so a shorter lease does not show that the unit has run.
	maxFrozen = 15 * time.Minute
	// largeTransfer is the size of pending transfers from which a lessee may be waiting for them instead of computing.
	largeTransfer = 1 << 20
	// maxTimedRuns limits the agents that are remembered for one unit.
	maxTimedRuns = 8
)

// runLog times the long units of a shard across their leases, and records their needs for memory.
type runLog struct {
	units        map[uint64]*timedUnit // by bundle
	restarts     uint32
	lost         time.Duration
	checkpointed bool // a unit has had a checkpoint
	memory       memoryNeeds

	limit    runawayLimit
	prunedAt time.Time
	sequence uint64 // see gridv1.RunLog
	sharedAt time.Time
	changed  bool // since sharedAt
}

// timedUnit is a bundle's first open unit. A bundle's units start in order, so that one has run longest.
type timedUnit struct {
	unit     uint64
	failures uint32 // of the bundle; a retry is timed afresh
	restarts uint32
	longest  time.Duration // the furthest that any run has come
	saved    time.Duration // the elapsed time at the newest checkpoint
	savedCPU time.Duration // identifies that checkpoint
	runs     []*timedRun
}

// timedRun is an agent's latest run of a unit.
type timedRun struct {
	agent    jobs.AgentID
	elapsed  time.Duration // including the time of the checkpoint from which it resumed
	replaced bool          // the unit was leased again after this run was interrupted
	lost     time.Duration // if that counted as a restart
}

func newRunLog() *runLog { return &runLog{units: map[uint64]*timedUnit{}, memory: newMemoryNeeds()} }

// prune forgets the bundles that are closed.
func (log *runLog) prune(led *ledger.Ledger, now time.Time) {
	maps.DeleteFunc(log.units, func(bundle uint64, _ *timedUnit) bool { return !isOpen(led, bundle, now) })
	log.prunedAt = now
}

// runOf returns an agent's latest run, or nil.
func (u *timedUnit) runOf(agent jobs.AgentID) *timedRun {
	if i := slices.IndexFunc(u.runs, func(run *timedRun) bool { return run.agent == agent }); i >= 0 {
		return u.runs[i]
	}
	return nil
}

// start begins a new run on an agent, from the newest checkpoint.
func (u *timedUnit) start(agent jobs.AgentID) *timedRun {
	run := &timedRun{agent: agent, elapsed: u.saved}
	u.runs = append(slices.DeleteFunc(u.runs, func(run *timedRun) bool { return run.agent == agent }), run)
	u.runs = u.runs[max(0, len(u.runs)-maxTimedRuns):]
	return run
}

// furthest returns the run that has come furthest and is not replaced, or nil.
func (u *timedUnit) furthest() (best *timedRun) {
	for _, run := range u.runs {
		if !run.replaced && (best == nil || run.elapsed > best.elapsed) {
			best = run
		}
	}
	return best
}

// timedUnit returns the timing of a bundle, or nil if the bundle is closed. It begins a new one if the timed unit has ended.
func (r *round) timedUnit(bundle uint64) *timedUnit {
	open := r.ledger.OpenUnits(bundle, r.now)
	if len(open) == 0 {
		return nil
	}
	failures := uint32(totalRuns(r.failedRuns(bundle)))
	u := r.runs.units[bundle]
	if u == nil || u.unit != open[0] || u.failures < failures {
		u = &timedUnit{unit: open[0], failures: failures}
		r.runs.units[bundle] = u
	}
	r.runs.changed = true
	r.timeCheckpoint(u)
	return u
}

// timeCheckpoint records how far a unit had come when a new checkpoint of it arrived.
func (r *round) timeCheckpoint(u *timedUnit) {
	if r.ask.savedCPU == nil {
		return
	}
	cpu, ok := r.ask.savedCPU(u.unit)
	if run := u.furthest(); ok && run != nil && (u.saved == 0 || cpu != u.savedCPU) {
		u.saved, u.savedCPU, r.runs.checkpointed = run.elapsed, cpu, true
	}
}

// timeRuns adds the time since the agent's last heartbeat to the units that it still holds.
func (r *round) timeRuns(lastHeartbeat time.Time) {
	if r.now.Sub(r.runs.prunedAt) >= minTimed {
		r.runs.prune(r.ledger, r.now)
	}
	if r.ask.notStarted || r.ask.TransferBytes >= largeTransfer {
		return
	}
	for bundle := range r.session.leased {
		elapsed := r.now.Sub(lastHeartbeat)
		if r.runs.units[bundle] == nil {
			if r.leases.grantOf(bundle, r.ask.Agent).heldFor(r.now) < minTimed {
				continue
			}
			elapsed = minTimed
		}
		if u := r.timedUnit(bundle); u != nil {
			r.runs.advance(u, r.ask.Agent, elapsed, r.leases.grants[bundle][0].agent == r.ask.Agent)
		}
	}
}

// advance adds time to an agent's run. If that run was replaced but is still the furthest, it was only frozen or out of contact, and
// has lost nothing.
func (log *runLog) advance(u *timedUnit, agent jobs.AgentID, elapsed time.Duration, isFurthest bool) {
	run := u.runOf(agent)
	if run == nil {
		run = u.start(agent)
	}
	if run.lost > 0 && isFurthest {
		u.restarts -= min(u.restarts, 1)
		log.restarts -= min(log.restarts, 1)
		log.lost -= min(log.lost, run.lost)
		run.lost = 0
	}
	run.elapsed, run.replaced = run.elapsed+elapsed, false
	u.longest = max(u.longest, run.elapsed)
}

// countRestarts records the new leases of units that have run before. Copies and retries are not restarts.
func (r *round) countRestarts() {
	for bundle := range eachBundle(r.answer.lend) {
		if r.runs.units[bundle] == nil {
			continue
		}
		u := r.timedUnit(bundle)
		if u == nil {
			continue
		}
		if last := u.furthest(); last != nil && len(r.leases.grants[bundle]) == 1 {
			for _, run := range u.runs {
				run.replaced = true
			}
			if lost := r.lostWork(u, last); lost >= minTimed {
				last.lost = lost
				u.restarts++
				r.runs.restarts++
				r.runs.lost += lost
			}
		}
		u.start(r.ask.Agent)
	}
}

// lostWork estimates the work of an interrupted run that no checkpoint has. A short lease may have been frozen for most of its time.
func (r *round) lostWork(u *timedUnit, run *timedRun) time.Duration {
	unsaved := run.elapsed - u.saved
	switch {
	case unsaved >= maxFrozen:
		return unsaved
	case u.saved > 0:
		return 0
	case r.ledger.Counts(r.now).Accepted > 0:
		return min(unsaved, r.ledger.LongestSuccess())
	}
	return unsaved
}
