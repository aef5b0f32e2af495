// Package replica decides which copies of blobs exist in the pool.
//
//	Policy      says whether a blob is needed, how many replicas it needs, and when a local copy may be deleted
//	Replicator  adds replicas
//	Janitor     verifies, restores and deletes local copies
//
// Only the Janitor deletes copies of programs, inputs and results, and only the Policy reads a job's state for that purpose.
//
// Three callers use the Replicator. The Repairer runs on every agent and replaces lost replicas in the shards that the agent
// stewards. The Rereplicator replicates the pack of a report that a steward refused for lack of receipts. A Handover replicates
// everything that a leaving agent holds.
//
// Eviction and repair do not work against each other. While a blob is needed, eviction never deletes a replica from an agent
// that placement has chosen for it, and from another agent only if three others have one. A cached copy may be evicted if two
// others have one. Checkpoints are the exception: a full agent may evict any of them, because a lost checkpoint costs only time.
package replica
