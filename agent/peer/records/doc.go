// Package records stores a peer's signed records, and syncs them with other peers.
//
// Every peer keeps the manifest of every live job, with statements about the whole job such as its rulings, controls, cancel and
// seal. A job is live until it expires. A peer also keeps the reports of the shards that it stewards or has worked on. Its own
// reports are its journal.
//
// # Parts
//
// A Store verifies records, and joins three parts with separate state:
//
//   - Package dbfile is the database file: transactions, group commits and damage. Package stored is the format of its entries.
//   - Package archive has the indexes, tallies and late reports of the archived jobs.
//   - A jobSet has whole jobs in memory, with their ledgers and quotas. One set has all unarchived jobs, and another caches archived ones.
//
// Four rules connect them:
//
//  1. The unarchived jobs in memory change right after a commit, and before the next one.
//  2. A lookup asks the unarchived jobs first and the archive second, and holds no lock of the former while it reads the latter.
//  3. A read error is an ErrRead. It is never a missing job, a refused record or a ledger with fewer reports.
//  4. Only evidence in the file is an ErrDamaged.
//
// # Adding a record
//
//	Store.Add ──verify──▶ one bbolt transaction (fsync) ──▶ ledger in memory ──▶ OnChange
//
// A record is accepted if its job is live, its signers' certificates lead to the grid's root, and its sizes and numbers are within
// bounds. It is on disk before Add returns. Store.Sweep deletes it three days after the job has expired, once
// Store.ConfirmedTime agrees.
//
// A report also needs receipts for its pack from enough holders (peer.Needed). A receipt counts for 120 hours after its holder was
// last seen, because a PC that is off still has its replica. A report with too few receipts is refused temporarily. Its sender then
// replicates the pack, calls Store.AddReceipts, and offers the report again. A report of a stopped unit is refused in the same way until
// the store has a Stop record for that unit.
//
// # Syncing
//
// Push sends given records to a peer. Store.Sync first compares one digest, then lists of IDs, and then transfers the missing
// records. A manifest is sent before the records that depend on it. Peers with the same records compute the same status for every
// unit; see package ledger.
//
// # Load
//
// A steward is usually a colleague's PC, so its load must not grow with the pool. Downloads and syncs of records share the owner's network
// limit with blobs, in both directions (pace.go). Reports and long lists of jobs wait for it. Other manifests, cancellations, rulings and
// controls count against it, but go first. Leases and a worker's new reports do not count.
//
// A sync times out only when its peer has sent nothing for 30 s (stallTimeout). A transfer exceeds the limit where it would otherwise fail:
//
//   - It sends a batch at least every 3 s, because clients give up after five (maxBatchWait).
//   - It does not wait in the last 20 s before its caller's deadline (urgentWithin). With the default lease period, that exempts the sync
//     of a steward that is about to grant leases.
//   - It delays an incoming message of up to 1 MiB by at most 15 s (maxMessageWait), so it cannot slow a sync below about 70 KiB/s.
//
// A busy store commits reports in groups, six times a second (dbfile's commitInterval), and acknowledges them after the commit. A quiet one
// commits at once. A shard's first 16 reports are often all that a short job has, and never wait for a group (urgentReports). Nor do other
// records, so a flood of tiny jobs causes more commits.
//
// # Listing
//
// A store numbers its records as it adds them. A reader asks Service.Pull for the IDs after a cursor, in one shard or in selected
// jobs, and then pulls the records that it lacks. The numbers are only in memory, so a reopened store lists everything once.
//
// # The archive
//
// A job that has ended and has a tally is archived. Its records stay where they are on disk, and are indexed there in the transaction
// that writes them. They leave memory, Store.OwnShards and the Scope of manifests and statements. A Query reads an archived job from disk without
// keeping it. Methods that need its ledgers or quotas load it, and Store.Trim unloads it. Store.SyncArchive fetches the archived jobs that
// a peer has missed. It first compares one checksum for each hour of expiry.
//
// Archiving revives no job. Every peer keeps the job's manifest and its seal or cancellation, and a tally alone ends no job. In a sync, a
// peer that has archived a job sends its end to a peer that still lists it. An archived job that is new to a store is written in one
// transaction, so it never looks runnable.
//
// # Quotas
//
// Each author has a quota of records: an agent in each shard, and a submitter in each of its jobs. The quota grows with the job's
// size, and is large enough for any honest author.
//
// If an author exceeds its quota, the store keeps that author's records with the lowest IDs, and refuses the others permanently.
// This choice does not depend on the order of arrival, so peers still agree after a sync. It never displaces another author's
// records or this peer's journal.
//
// # Revoked keys
//
// A revoked agent's reports are still stored and synced, so that the peers' digests stay equal. Ledgers ignore them and clients do
// not get them, unless the agent left the grid in good order. The receipts of a revoked holder do not count, and the jobs of a
// revoked submitter end.
//
// # Records of newer releases
//
// A record of an unknown type is stored and forwarded unchanged, within a separate quota. Its first field must name a live job. It
// must have exactly one signer, who must not be a submitter other than the job's own. After an upgrade, the release that knows the
// type verifies the record fully and applies it. After a downgrade, the record counts as unknown again.
package records
