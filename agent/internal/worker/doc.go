// Package worker runs units. It leases bundles from stewards, loads their programs, runs them in slots, and reports the results.
//
// One goroutine owns all state, so nothing here needs a lock. Slow work runs in background tasks (package loop), each of which
// ends with an event in that goroutine. After any events the worker takes one step: it builds a view of its state, lets package
// schedule decide, and carries out the plan. Each part of the state has one owner:
//
//	lease        which bundles are leased, the state of each unit, and the only way to release a lease
//	link         which steward to call and when; back-off and failover
//	schedule     what to release, start and request, and why a job waits; a pure function
//	outbox       finished units, on their way to packs, reports and stewards
//	checkpoints  saving, announcing, fetching and deleting checkpoints
//	worker       the loop, the list of jobs, loading programs, the slots, and shutdown
//
// # Waiting
//
// Jobs get slots in the order of fair share, except that a small job gets an express turn (schedule/express.go). A queued
// unit that gets no slot is released within seconds at most, so units wait at the steward, where any agent can get them. The
// exceptions are a unit for which the agent is making room, the rest of a bundle that is running, and the owner's short visits.
//
// # Faults
//
// A unit's failure is a result, and is reported. A fault of this agent is not: the job's leases are released, and the job backs
// off here (backoff.go). Such faults are a failing disk, files that cannot be fetched, an executor that cannot start, a unit that
// uses no CPU time, and an executor that the system kills, unless that keeps happening to the same unit.
//
// An agent cannot always tell the two apart, because a program may fail for a reason that exists only here. The steward
// compares agents, and withholds the job from one whose failed units succeed elsewhere.
//
// # The owner
//
// SetOffer freezes units at once, without waiting for a step. Frozen units keep their leases at first. If the owner stays, the
// leases are released, and a frozen unit without a recent checkpoint is kept in memory for as long as the offer allows. Before
// the machine sleeps, the same happens at once (suspend.go).
package worker
