// Package ledger computes the status of a shard's units from its records: reports, rulings, revocations, a cancel and a seal.
//
// A Ledger's answers depend only on its set of records and the time. Adding records is a set union, so their order and repetition do
// not matter. Peers with the same records therefore agree without a consensus protocol. A status is never stored: a rule such as
// "the first result to arrive wins" would make the two sides of a network partition disagree permanently.
//
// The set only grows, with two exceptions. Forget removes a report whose author has exceeded its quota. SetUnavailable lets a
// steward discount results whose packs are lost.
//
// The quorum is the number of owners (--owner labels) that must report the same outcome. The ledger supports a quorum above 1, but
// job.yaml has no key for it, and agents do not run such jobs.
//
// # Status of a unit
//
// The first line that holds:
//
//	dead      the job is past its expiry, cancelled, or its submitter is revoked
//	sealed    the submitter has the results
//	accepted  a ruling names an outcome that some report has, or enough owners reported one outcome
//	conflict  two outcomes have enough, and the difference cannot be the platform's
//	failed    failures in at least retries + 1 attempts, by at least quorum owners; or in four times as many attempts by
//	          fewer, if nobody succeeded; or one timeout, if the job states none
//	open      none of these
//
//	           failures, retries + 1         a success
//	   open ------------------------> failed ----------+
//	    |                                              v
//	    +------------------------------------------> accepted ---> sealed
//	    |                                              ^
//	    +--------------> conflict ---------------------+ ruling
//
// With honest agents and deterministic units, a status only follows the arrows. A unit of an unsealed job reopens if its result is
// revoked, forgotten or unavailable. A unit that failed for fewer owners than the quorum also reopens with its first success.
//
// # Differing outcomes
//
// With quorum 1, the success with the lowest (attempt, agent, report ID) is accepted. Another outcome marks the unit as differing,
// but is not a conflict. An agent that reports two outcomes still counts. Ignoring it would not stop a liar, who needs only one
// report, and a pool of one agent might never finish after an upgrade of its runtime.
//
// With a higher quorum, an agent that reports two outcomes of a unit counts for neither. Owners are counted across runtimes and
// platforms, so that one Linux and one Windows machine can agree. Two outcomes with a quorum conflict only if the same runtime and
// platform produced both. Otherwise the outcome of the lowest (runtime, platform) is accepted, and the unit is marked as differing.
//
// A ruling overrides these rules, and of several rulings only the highest (sequence, ID) applies. An agent that is not revoked must
// have reported the chosen outcome, because there would otherwise be nothing to download.
//
// At most 64 entries of one agent count for one unit, or more if the job has many retries. This bounds the cost of a flood. The
// entries from the reports with the lowest IDs count, so that all peers choose the same ones.
//
// # Attempts
//
// Failures with the same attempt number count as one attempt. A steward uses this to excuse a faulty agent's failure; see History.
//
// A bundle's next attempt is the lowest number under which none of its open units has failed. The count of failed attempts would not
// work, because that number may be in use already, and the unit would then be retried forever. The highest number plus one would let
// a single false report exhaust the numbers.
//
// # Stopped units
//
// A ledger does not read Stop records, because released peers would then disagree about a status. Agents report a stopped unit as
// a timeout that leaves no retries (MakeStopsFinal). As after any failure, a success still wins. The caller checks that a Stop record
// names the unit.
//
// # Accounting
//
// Account adds up CPU time by the hour in which reports were signed, and by its use:
//
//	useful    the run with the accepted outcome, including the checkpointed work that it resumed
//	repeated  other successful runs of the unit
//	failed    failed runs
//	lost      runs that ended without a result, except for work that another run resumed or may still resume
//	overhead  the agents' own work
//
// It also adds up the time for which PCs were kept awake. Like a status, an account is computed from the records, so a ruling or a
// revocation can change it.
//
// An agent cannot know how much of its interrupted run another agent will reuse. A resumed run therefore names the runs whose
// checkpoints it used, and the ledger counts their shared time once. This also accounts for the checkpointed work of a killed agent,
// which reports nothing.
//
// # The caller's duties
//
// The caller verifies signatures and receipts, enforces quotas, and does the locking. It also keeps the records themselves, which
// have the failure messages.
package ledger
