// Package steward lends the open units of a shard to agents that ask, and counts it for those who want to
// know.
//
// A lease is a soft hint of one steward, in memory only: losing one costs at most a unit that runs twice, since what is
// done follows from records alone. The states of a bundle here:
//
//	        lend              left out of the lessee's next exchange,
//	open ─────────▶ lent ───▶ lessee silent for TTL, lessee gone,    ───▶ waiting ───▶ lent, or
//	                          lent for longer than its units take                      settled by records
//
// Others are woken for what waits, at most once a second, and again once a period while it does: of themselves agents ask
// seldom for jobs that had nothing for them. What records settled meanwhile is dropped from its lessee at the next exchange.
//
// Where a steward is gone, the next one may hear of a shard from nobody, since the lessee went with it: whoever becomes the
// first steward begins to listen by itself, and then wakes others for what nobody holds.
//
// A steward that is new to a shard, or comes before the others again, listens for a period and a third before it lends,
// since another may have lent meanwhile; with a job that the coordinator has just handed over nobody can have. The law of
// what is done already: nothing is lent that a living peer within reach has a report of. Two things see to that:
//
//   - the steward takes over the leases of each other steward that it has not heard from since that one became a steward,
//     and compares the shard's records with it. Meanwhile it lends nothing: while it listens anyway, else for a third of a
//     period at most, so that one who hangs or is gone holds up the lending for so long only;
//   - whoever else keeps reports of the shard, their authors before all, offers them to a new steward within a
//     third of a period from when it sees the change (node.Options.OfferWithin). Where all stewards are new, that
//     is what saves the work: hence a period must be longer than word of a change takes to get round.
//
// What comes late all the same costs a unit that runs twice.
//
// Reports may also be on PCs that are asleep or off. Their sleep notices list the finished bundles, which are not leased; and
// sleeping PCs are woken for units that wait. See sleepers.go and package wake.
//
// An agent that was off or has slept sends all to the next steward until it has heard which jobs ended meanwhile.
//
// Whoever failed a bundle gets it again only when no other agent took it for a minute, or no other agent works.
//
// The scheduling rules each have a file:
//
//   - standing.go and blame.go decide whether an agent or the job causes failures, and busy.go waits for healthy agents that
//     are occupied elsewhere, absent.go for those that are off, asleep or in use;
//   - attempts.go and trials.go keep an agent's failures from counting, and probe.go lets it recover;
//   - copies.go gives late bundles further lessees, and renew.go lets a former lessee resume beside them;
//   - ranking.go leaves the last bundles to the best agents, and wake.go notifies agents of work.
//
// Together they behave as follows:
//
//   - When a job starts, at least 32 agents are woken, and enough to cover its cores twice.
//   - If an agent without a success fails a unit, the retry has the same attempt number while another agent may yet succeed, so
//     the failure does not count. Where a failure would be final, the lease is a trial, whose failure is not reported.
//   - After 3 failures in a row, or up to 12 if the job often fails elsewhere, an agent is suspect. It is faulty once as many of
//     those units succeed elsewhere. It then gets one unit after a back-off of 2 s to 5 min, and one success clears it.
//   - If a unit fails on an agent that has run the job successfully, its input is the likely cause. At most three failures on
//     other agents are then excused.
//   - While no agent has succeeded, failures count once every agent that offers cores has failed. Agents that never ask get a
//     minute, and those busy with other jobs an hour. An agent whose run lasted much longer than the failed ones is awaited even
//     while it offers no cores, until ten agents have failed. If its run was not 20 minutes longer, it is awaited only for an
//     hour, and only until three have failed. After four days without a success or a change of steward, every failure counts.
//   - While no agent has succeeded and fewer than three have failed, no failure counts if another agent that the job is open to is
//     absent: seen in the last five days and offline now, or a PC that offers no cores. The last one to return gets an hour. The
//     units stay open and unleased, except for probes, and summaries carry the latest error. A new steward applies this rule at
//     once; it only has to count failed trials again.
//   - Quiet exits (see ledger.QuietExitText) are retried and judged like other failures among the agents that offer cores, which
//     exposes a PC that fails everything silently. But no absent agent is awaited for them, unless one of those units has
//     succeeded elsewhere, or ten units have succeeded and none of their agents has had a quiet exit.
//   - An idle agent gets a copy of a lease that is older than 15 s and 1.25 times its expected duration, or earlier if that agent
//     is much faster. Copies share the attempt number. The worker stops a copy when another job has work for its core.
//   - When few units are left, an agent leaves them for up to 2 s to idle servers and to faster or prepared PCs.
//   - New bundles are leased before those that were released without a checkpoint, and of these the ones with the least progress
//     come first. The former lessee keeps a bundle if it resumes it before another agent finishes it. A bundle that was
//     released within 10 s, usually for lack of a slot, comes before new ones.
//
// An agent cannot keep a shard from the others by claiming it. Of what this lender did not lend it, it gets
// leases only while the leases of another steward may live on, all its leases are at most MaxLease bundles, and
// each ends in time however often the agent speaks. What it claims beyond that it may run until another agent
// is lent it, so that an honest agent that is late or slow loses only what somebody else does instead.
//
// Notes of checkpoints, signed by who ran a unit, are such hints, too: the newest two of each open unit go with its
// lease, in memory only, bounded in number for all and for each agent that brings them. Whoever makes them keeps them on
// disk and brings them again, once a minute; a steward that is new or was restarted also asks the others what they were
// told, and when one is gone the others tell each other. Only who has a unit, or had it last, may say where it can go on,
// or anyone for one that nobody has and that never failed; an attempt that failed leaves none to the next. What they name
// is not looked at here: whoever goes on from one verifies it.
//
// The lender is a deterministic core: each call enters with the time, expires what is due, then acts.
package steward
