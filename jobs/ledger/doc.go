// Package ledger computes the status of a shard's units from its records: reports, rulings, revocations, a cancel and a seal.
//
// A Ledger's answers depend only on its set of records and the time. Adding records is a set union, so their order and repetition do
// not matter. Peers with the same records therefore agree without a consensus protocol. A status is never stored: a rule such as
// "the first result to arrive wins" would make the two sides of a network partition disagree permanently.
//
// The set only grows, with two exceptions. Forget removes a report whose author has exceeded its quota. SetUnavailable lets a
// steward discount results whose packs are lost.
//
// One successful report is enough to accept a unit. Manifest.Supported refuses a job that asks for a higher quorum.
//
// # Status of a unit
//
// The first line that holds:
//
//	dead      the job is past its expiry, cancelled, or its submitter is revoked
//	sealed    the submitter has the results
//	accepted  some report has a success
//	failed    failures in at least retries + 1 attempts; or one timeout, if the job states none
//	open      none of these
//
//	           failures, retries + 1         a success
//	   open ------------------------> failed ----------+
//	    |                                              v
//	    +------------------------------------------> accepted ---> sealed
//
// With honest agents and deterministic units, a status only follows the arrows. A unit of an unsealed job reopens if its result is
// revoked, forgotten or unavailable.
//
// # Differing outcomes
//
// The success with the lowest (attempt, agent, report ID) is accepted. Another outcome marks the unit as differing. An agent that
// reports two outcomes still counts. Ignoring it would not stop a liar, who needs only one report, and a pool of one agent might
// never finish after an upgrade of its runtime.
//
// A ruling overrides this choice, and of several rulings only the highest (sequence, ID) applies. An agent that is not revoked must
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
