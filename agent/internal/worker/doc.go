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
// # The order of jobs
//
// Each agent gives its next free slot to the person who has used that agent least (schedule/share.go). Past usage halves every day.
// Logins count together if their tokens named the same person. People whom the PC's policy prefers come before all others.
//
// One person's jobs go by priority. Jobs of equal priority take turns of about two seconds, or of one unit if that is longer. A
// running unit is never stopped for another job, unless it is a copy of a late unit.
//
// A job of at most eight units gets an express turn, so that a heavy user can still run a quick test (schedule/express.go). It
// overtakes other people's jobs, but not its submitter's jobs of a higher priority. Express units count as usage, and have these
// limits on each agent:
//
//   - A person overtakes with one unit at a time, and only if the slots for it are free at once.
//   - These units spend an allowance of five minutes of slot time. Each spends at least ten seconds.
//   - The allowance refills by five minutes an hour. A long unit can overdraw it, but refilling never takes more than eight hours.
//
// If long units fill the agent, an express unit may pause one of them (schedule/preempt.go). Agents with free slots get two seconds
// to take the unit first. The pause ends when the express unit does, or another slot frees up. If the allowance runs out or the
// owner's allotment shrinks before that, the express unit is stopped and released. The paused unit loses no work.
//
// # Memory
//
// If a native job states no memory limit, a unit that exceeds its limit restarts with the next higher one, without using up a retry
// (memory.go). The job's later units start with that limit here, unless the unit is an exception among the latest eight. Every run
// counts against the owner's allotment with its own limit. A unit fails only when it exceeds the whole allotment.
//
// The first limit is the manifest's, by default 1 GiB. The further ones are the allotment and its half, quarter and so on, so that units fill
// the allotment without a remainder (memorySteps). A unit gets the lowest of those that is at least 1.5 times the limit that it has exceeded,
// but no more than the grid's maximum. A machine without an owner offers three quarters of its memory, because a leak must not take it all.
//
// # Waiting
//
// Units should wait at the steward, where any agent can get them. A leased unit that gets no slot is therefore released after half a
// second (schedule/release.go). That time doubles, up to ten seconds, while the job's units keep coming back without starting. Units
// of up to 2.5 s are leased in advance, and may wait up to five seconds longer. Units also stay leased while another unit of their
// bundle runs, and during the owner's short visits.
//
// If a unit needs more cores or memory than are free, the agent leases it and makes room by starting no smaller units
// (schedule/resources.go). It first waits for as long as making room would take, so that a free agent can take the unit instead.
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
// SetAllotment freezes units at once, without waiting for a step. Frozen units keep their leases at first. If the owner stays, the
// leases are released, and a frozen unit without a recent checkpoint is kept in memory for as long as the allotment allows. Before
// the machine sleeps, the same happens at once (suspend.go).
package worker
