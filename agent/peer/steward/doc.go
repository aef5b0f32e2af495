// Package steward leases the open units of a shard to agents, and reports the shard's progress.
//
// Each shard has three stewards (peer.Stewards). All three store its records, and workers ask the first one that answers. A worker
// calls Steward.Exchange to list the bundles that it holds and to ask for more. The decisions for one shard are made by a lender,
// which gets the current time with each call.
//
// # Leases
//
// Leases exist only in memory. Records alone decide which units are finished, so at worst a lost lease makes a unit run twice.
//
//	new bundle ──▶ leased ──▶ finished, according to the records
//	                │  ▲
//	                ▼  │
//	               backlog
//
// A bundle moves to the backlog when its lessee no longer lists it, misses its heartbeats for the lease's TTL, or leaves the pool.
// Agents rarely poll a job that had no work for them, so the steward notifies them of a new job and of a backlog (wake.go).
//
// One agent cannot block a shard. It gets at most MaxLease bundles, and a lease ends despite heartbeats once it is much older than
// its units' timeouts and its transfers allow. An agent that claims a bundle without a lease or progress may run it until another agent
// gets the lease (renew.go).
//
// # Copies
//
// A program may draw its own random numbers. If a copy could replace a run because it is long, the results would lack the long runs. A run's
// duration and the speed of other PCs are therefore no reasons for a copy. An idle agent gets one, under the same attempt number, when all
// leases of a bundle are late for one of these reasons (copies.go):
//
//   - The run is hindered: its agent reports that it has lost more time to its PC than it has run (see package lease).
//   - No unit has been executing for a minute, plus the time that the idle agent's own link would need for the lessee's transfers.
//   - The run has stalled: it has used under 1 % of a core for ten minutes. The program may be the cause, so a bundle gets only one such
//     copy, and a shard only as many at a time as it has successes, or one.
//   - The lease has lasted a third of the default timeout. This backstop covers an agent that lies, and a run that spins on one PC. A shard
//     gets one working copy of this kind at a time, whose result warns the submitter. With a stated timeout, the retry covers those cases.
//
// A copy gives up its slot when another job needs it. If it is hindered itself and still behind, it ends and goes to another PC.
// A bundle gets about four such tries in half an hour, on different PCs.
//
// # Several runs of one bundle
//
// A bundle also has several runs after a network outage, or when a kept unit resumes beside its replacement. Any race favours short draws, so
// the steward ends it early. Heartbeats carry each run's progress (gridv1.RunProgress), so it needs no history for that. It ranks the runs by
// their time, scaled by speed, keeps the furthest, and stops the others (contest.go). A run that is behind continues in these cases:
//
//   - It is a copy, and the further run still needs one.
//   - The further run is hindered, or only that one has stalled.
//   - The further run has resumed or is a copy, and has run without interruption for less than this one, and less than 90 minutes.
//     Its PC may be free only for a lunch break. Once it has lasted half as long, this run yields its slot to other jobs.
//
// Ordinary heartbeats count frozen time as progress, to hide the owner's visits. The steward therefore first tells the agents that the
// bundle is contested, and stops a run only after the further one has sent a fresh heartbeat with its exact progress. Between a copy and its
// original it does not wait if the one behind has run for less than 10 s. A checkpoint holds only CPU time, so its run time is an estimate.
//
// Progress cannot be verified. A lying agent can therefore stop honest runs. It can stop the backstop only by giving up its lease and
// taking a new one. Once four winners have given a bundle up, the steward stops only ordinary copies that began after the further
// run's lease. All other runs continue as backstops (duplicates.go).
//
// # Which units an agent gets
//
//   - Failed bundles normally come first (assign.go). Next come those that have a checkpoint, that lost their lessee, or that were
//     released within 10 s, usually for lack of a slot.
//   - New bundles come before others that were released without a checkpoint, because the former lessee may still have those frozen
//     and resume them. Among the released bundles, the one with the least progress comes first.
//   - When few units are left, they are reserved for up to 2 s for idle servers and for faster or prepared PCs (ranking.go).
//
// # Failures
//
// A unit fails permanently when it has failed under retries + 1 attempt numbers. For a minute, a retry is reserved for agents that
// have not failed the bundle, if there are any. PCs that can be woken count among them.
//
// A failure should count only if the job is its likely cause, and not the PC. The steward excuses a failure by leasing the retry
// under the same attempt number (attempts.go). If a failure would be final, it grants a trial instead, whose failure is not
// reported (trials.go). Agents send a sample of their failures, so the submitter still sees the error.
//
//   - The failures of an agent without a success are excused while another agent may yet succeed.
//   - An agent is suspect after 3 failures in a row, or up to 12 if the job often fails elsewhere. It is faulty once as many of those
//     units have succeeded elsewhere (standing.go). Such an agent gets only probes: single units, after a back-off of 2 s to 5 min.
//     One success clears it (probe.go), unless the agent already held that unit when it became suspect (suspicion.go).
//   - If a unit fails on an agent that has run the job successfully, its input is the likely cause. At most three failures on
//     other agents are then excused.
//   - A suspect also gets only probes while an agent on which the job has worked is online, or was seen in the last five days. If the
//     program has worked on a failing agent, the suspect must have failed three different units in a row, not counting quiet exits, and
//     at most one such agent may be suspect. The wait ends when ten agents are failing, or four days after the first failure that no
//     success has followed.
//   - A steward that is not in contact with two others may lack reports, if it has taken the shard over or other agents have had leases.
//     It assumes that the job has worked on another agent that may run it and may return, until an hour after the contact is back.
//
// The steward holds a shard, and grants no new leases, when max_failures units have failed. Without that key, it does so when 20
// units have failed and none has succeeded. Each shard counts separately; see records.Job.HeldForFailures.
//
// # Failures before the first success
//
// Until a unit succeeds, a broken job looks the same as a few broken PCs. Failures count only after the steward has waited for these
// agents to try the job (blame.go, busy.go, absent.go):
//
//   - An agent that offers cores gets a minute to ask for work, or an hour if it is busy with other jobs.
//   - Absent agents are awaited until three agents have failed. An agent is absent if it is offline but was seen in the last five
//     days, or if it is a PC that offers no cores. The last one to return gets an hour. Meanwhile the units stay open, and the
//     failing agents get only probes.
//   - An agent whose interrupted run lasted much longer than the failed runs is awaited until ten agents have failed. If its run was
//     less than 20 minutes longer, it is awaited only for an hour, and only until three have failed.
//
// Once one steward has waited for four days, every failure counts.
//
// A quiet exit is exit code 1 with nothing on standard error, which is how grep reports no match. It is retried like any failure.
// It counts towards max_failures, but not towards the default limit of 20. The steward takes it as a sign that the program works,
// and does not wait for absent agents. There are two exceptions, which suggest a PC that fails silently: the same unit has succeeded
// elsewhere, or ten units have succeeded and none of their agents has had a quiet exit.
//
// These rules have known limits:
//
//   - With retries: 0, a PC that breaks during a job fails the units that it gets before its first failure is reported. If it is alone,
//     it does so until it is suspect. With any retries, it can then fail a shard's last one or two units.
//   - Broken PCs can fail units or get a job held if two of them have succeeded in the shard before and are now alone. The same happens if
//     three are online before the first success, or if the steward has never seen the absent PCs.
//     gridctl release and gridctl retry recover the job.
//   - A steward does not know an absent agent's platform, memory or policy. A broken job that only one or two agents can run
//     therefore waits for the full four days, unless it is cancelled or expires.
//
// # Memory
//
// If a job's memory limit grows, agents report the bundles that have exceeded a limit, and the most that they can give (memory.go).
// The steward passes both lessons on with new leases. A bundle that is too large for one agent is reserved for larger ones that have
// asked about the shard within a day, and its failure on the smaller agent is excused.
//
// Such a bundle waits for at most a day, which outlasts a working day of the larger PC's owner (awaitLargerAgents). A bundle that needs
// more than an agent gives the job's other units comes last on that agent. One agent after another would otherwise leave slots empty for it.
//
// # Runaways and restarts
//
// The steward times long units by their lessees' heartbeats, because a killed agent reports nothing
// (runlog.go). From those times it counts restarts, and finds the units that run far longer than the finished ones (runaway.go). It
// copies the times to the other stewards once a minute (runlog_share.go).
//
// The times are only in memory, so they start from zero if all three stewards go off together. They include the owner's short visits,
// because a frozen unit keeps its lease. A runaway must therefore have run for longer than such a lease lasts (maxFrozen). Copies, retries
// of failed units, and losses of less than a minute (minTimed) do not count as restarts.
//
// Heartbeats describe whole bundles, and a finished unit waits up to two minutes for the rest of its bundle (MaxReportWait). A unit
// is therefore listed as running only if it is its bundle's only open unit, or has been the first one for three minutes (unfinished.go).
// That can be five minutes after its start.
//
// If the job states no timeout, no PC is woken for a runaway. A PC that wakes by its timer still takes that unit. Before the first success
// a loop looks like any long unit, so it wakes as many PCs.
//
// # A change of stewards
//
// An agent that becomes a shard's first steward takes the shard over without waiting for a request, because all its workers may have
// gone offline too. It grants no leases for one and a third heartbeat periods, unless the coordinator has just delivered the job.
// In that time it learns what is running and what is finished:
//
//   - Workers list their bundles in their next heartbeat.
//   - The steward fetches the leases and records of the other stewards (sync.go). If a further steward appears later, leasing pauses
//     for that sync for at most a third of a period.
//   - Every peer that has reports of the shard offers them (node.Options.OfferWithin). This saves the finished work when all three
//     stewards are new. The period must therefore be longer than gossip needs to spread a change.
//
// After a power cut, gossip lists the former stewards for minutes. A worker that gets no answer, and an agent that is asked about a shard
// which it does not steward, therefore probe them (node.Node.CheckStewards). A waiting command returns the reports of its saved results.
//
// Reports may also be on PCs that are asleep or off. Their sleep notices list the finished bundles, which are then not leased. The
// steward also wakes sleeping PCs for units that wait. See sleepers.go and package wake.
//
// A steward that was itself off or asleep refers workers to the next one until it has learned which jobs ended meanwhile.
//
// # Checkpoints
//
// The steward keeps signed references to the two newest checkpoints of each open unit, and sends them with the unit's lease. The code
// calls them notes. They are kept only in memory, and their number is bounded. Their authors send them again every minute, and
// stewards exchange them after a change.
//
// A reference is accepted from the unit's current or last lessee, but not in the last retry if that agent got its lease only by
// reporting progress. A backup accepts it from the first steward. It is accepted from any agent if the unit has never failed and
// another steward may have leased it. A retry does not get the checkpoints of the failed run, because they may have caused the
// failure. After a failed trial, their author withdraws them, unless a larger PC may give the unit more memory. That exception does
// not apply to reported failures. A failure that does not count leaves other agents' checkpoints usable, even one from which the failed run
// had resumed, so that a broken PC does not undo their work. The steward never reads a checkpoint; the agent that resumes from it
// verifies it.
//
// Only the steward that leased a retry knows its attempt number. If an excused failure has begun to count when the stewards
// change, an interrupted retry gets a higher number, and therefore starts from the beginning.
package steward
