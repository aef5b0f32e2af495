// Package node assembles the parts that every peer has: its identity, one port for gRPC and gossip, the member list, the record
// store and the blob store. An agent adds a steward and a worker to its node, and the coordinator adds admission.
//
// New opens the state folder. Node.Serve joins the pool and runs the background tasks. These sync records with other peers
// (spread.go), renew the certificate (renew.go), and repair and evict replicas (package replica).
//
// # The state folder
//
//	key.pem chain.pem root.pem   the peer's key, its certificates, and the grid's root certificate
//	grid.json                    gossip keys, the voucher, and the coordinator's addresses
//	peers.json                   up to 64 addresses through which to rejoin the pool
//	revoked.pb                   the list of revoked keys, if there are any
//	records.db                   the bbolt file; its lock keeps a second process out
//	blobs/                       the blob store
//	addresses.json               where the peer listens; it exists only while the peer runs
//	grid.left                    replaces grid.json while an agent that has left deletes the other files
//
// Lost records and blobs are restored from the pool, and --join replaces lost addresses. A coordinator can start again from
// key.pem, root.pem and issuing.pem.
//
// # Network changes and sleep
//
// A node can start without a network, because a PC often boots before its Wi-Fi connects. Its address is signed into its gossip
// metadata, so gossip must restart under a new boot counter when that address changes, or the pool has declared the node dead.
// Node.WhileHere does that for an agent, whose units keep running. It tells its caller to reopen the node if that fails, if the node
// is a coordinator, or if records.db is damaged.
//
// Before the machine sleeps, Node.Suspend leaves the pool but keeps the files open. Node.Resume rejoins under a new boot counter.
// Package wake keeps the notices of absent PCs, and wakes them.
//
// # Archived jobs
//
// A returning node first syncs the jobs that are not archived, and can then work. It fetches the archived jobs that it has missed in the
// background, from one peer at a time and within the owner's network limit (archive.go). Later it compares its archive with one peer every
// five minutes (archiveEvery).
//
// Until it has caught up, a node can get an ended job from another returning PC. It therefore checks each job older than a minute that it
// learns with several peers at once: three random ones, the coordinator and an always-on agent (informants).
//
// An agent whose reports do not match a tally's checksums gives them to the shard's current stewards (late_reports.go). Those add the
// keepers' reports, and ask the coordinator for a recount.
//
// # Revoked keys
//
// A node neither calls nor answers a revoked key. The coordinator signs the list of these keys, and sends it to all online peers.
// The others get it with their next sync of records. The list only grows: a node replaces its list only by one that includes it.
package node
