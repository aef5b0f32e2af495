// Package gossip tracks which peers are online and how many cores each offers. It also notifies idle agents of new work. It is the
// only package that imports memberlist.
//
// Everything that gossip reports is a hint. Two peers' member lists may differ, detecting a crash takes 20 s to 3 min, and a
// notification may be lost. A peer that cannot wait so long probes a few members itself, and excludes the silent ones from its own list
// (silence.go).
//
//	New ──> alone ──Join──> member ──Leave──> left ──Close──> closed
//	          └────────────────┴───────Close─────────────────────^
//
// To rejoin after Leave, create a new Gossip with a higher boot counter.
//
// # Members
//
//	name    <agent ID, 64 hex digits>.<boot counter>
//	meta    NodeMeta: the public key, the coordinator's voucher for its role and class, the offered cores, and the
//	        machine's signature over these fields, its name and its address
//
// Each start uses a new name. A replayed leave message therefore cannot remove a restarted member, and that member need not refute
// what the pool remembers about its last run.
//
// If two names have the same agent ID, the higher boot counter wins, and memberlist is told that the other has left. Both can be
// running if a state folder was copied. The lower one then reappears some minutes after the higher one has stopped.
//
// # Push-pull
//
// A peer that has missed a change learns of it in a push-pull, in which two peers exchange their whole lists, at about 265 bytes a member.
// Each peer starts one a minute in a pool of up to 32 members, and memberlist adds a minute for each doubling. The interval is therefore
// five minutes above 256 members, and six above 512. Stewards need one more minute to compare their records.
//
// With 1,000 members, push-pull takes 2 × 1,000 × 265 bytes / 360 s ≈ 1,500 bytes a second, which is most of the idle traffic. A shorter
// interval would raise that in proportion.
//
// # Trust
//
// Packets are encrypted with the gossip key. Streams use the mutual TLS connections that the caller provides as Dial and Streams. A
// revoked member is removed from the list, and a new PacketKey then shuts out its packets.
//
// A peer with the gossip key cannot invent a member, alter it or change its address, because the metadata is signed. But it can
// declare a member dead. If it uses the highest incarnation number, memberlist cannot refute that, and the member must rejoin with a
// higher boot counter.
//
// Anyone on the network can replay a packet. That can make a once suspected member look dead until it refutes this, about a second
// later. It can also show an outdated address of a member whose state folder was restored, until probes to that address fail.
package gossip
