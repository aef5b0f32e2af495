// Package peer describes the members of a pool, and decides which of them store each shard and blob.
//
//	Stewards           the agents that store a shard's records and lease its units
//	Holders            the agents that store a program, an input or a pack of results
//	CheckpointHolders  the agents that store a unit's checkpoints
//	Sources            the peers that a reader asks for a blob
//
// All four build on Rank, which is weighted rendezvous hashing. Placement uses only the members' signed metadata and addresses, and
// no local measurements such as uptime. Peers with the same member list therefore agree without exchanging messages.
//
// The packages below this one implement a peer. The coordinator is a peer too, but is never a steward or a holder.
//
// # Weights and subnets
//
// A member's chance follows the weight of its class: 16 for an always-on agent, 1 for a desktop and 0.1 for a laptop (Class.weight). Only
// the members that are online share the data, so a laptop gets more at night.
//
// Holders puts two of a blob's three replicas on always-on agents, as far as there are any. It doubles the score of a member whose subnet
// has no replica yet (subnetBonus). A remote machine thus gets at most twice the share of a similar one in the head office. A stronger
// preference would send all data to a single laptop on a VPN. A subnet is a /24, or a /64 for IPv6; sites are not known.
//
// Sources prefers the reader's subnet, but not its PCs in use. It puts a draining holder after the others, because its network may be
// metered. Health moves a peer that has failed to the end of such lists for a minute (failureTerm).
//
// # Compatibility
//
// All releases that share a pool must compute the same Stewards and Holders.
package peer
