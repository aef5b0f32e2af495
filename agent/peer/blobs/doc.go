// Package blobs stores files named by their SHA-256, and transfers them between peers. Programs, inputs, packs of results and
// checkpoints are all blobs.
//
//	Store    keeps this peer's blobs
//	Service  answers other peers' uploads and downloads, and signs receipts
//	Client   fetches blobs from other peers, and sends blobs to their holders
//
// Client.Place sends a blob to each of its holders, and Client.PlaceCheckpoint the parts of a checkpoint. Client.Forward sends a blob
// to one, and the others fetch it in a chain. All three use placement.go, which decides when to wait and when to ask a substitute.
// A large blob can be relayed to other readers while it is still arriving.
//
// The package gives these guarantees:
//
//   - A Store has a blob completely or not at all. A blob is verified and on disk before it is acknowledged. Later corruption is
//     found by Store.Verify, which callers use before they read a blob. The Service also checks what it sends, unless it has just
//     verified the blob. The receiver always verifies it.
//   - A Claim records why a blob is kept, for example as a job's input. A blob can have several claims. Dropping the last one
//     deletes it.
//   - Knowing a digest gives no access. The Service sends a blob only to the readers of a job that claims it. To add a claim, a
//     caller must upload the content, or name an agent that has it for the same job. An input can also be taken from another job
//     that all of this job's readers may read (ReusePolicy).
//   - One peer cannot block the others. Sizes are checked before a transfer, the number of transfers is bounded, and a stalled
//     transfer is ended.
//   - A transfer that makes progress is not ended, however long it takes; transfer.go defines progress. A download may move to a
//     faster peer, and keeps its bytes.
//
// The caller's Policy decides who may read and write, and peer.Holders decides where a blob belongs. Package replica decides when to
// add or delete a replica, with the help of EvictionOrder.
//
// Each blob is a plain file, because the executor opens it by path and it may be larger than memory. Claims are the names of empty
// files beside the blobs, so no database has to be kept consistent with the folder.
//
// # Stalls and substitutes
//
// A transfer has stalled when it has waited 20 s for the other end, and less than 32 KiB have moved meanwhile (maxStall, minProgress). No
// deadline assumes a rate, because a PC's limit can be anything from 32 KiB/s, and changes when the owner returns. The sender of an upload
// asks the receiver for its progress, because gRPC's buffers hide it. An interrupted upload starts again.
//
// A reader asks the next peer as well if one leaves its request unanswered for 2 s (hedgeAfter). Silence in the middle of a download is a
// stall, after which the download resumes at the next peer.
//
// A placement stops counting on a holder after 5 s of silence (nextAfter), or after 20 s and about a minute for each MiB
// (substituteAfter). If too few holders remain, it asks a substitute as well. Once enough holders have the blob, a slow further replica
// finishes in the background. A checkpoint's holder gets no such early substitute, and its transfers never continue in the background,
// because the next checkpoint must not wait for them.
//
// # Compression
//
// A sender compresses each chunk separately with Zstandard, if the link is slower than 32 MiB/s (fastLink) and the chunk shrinks. It knows
// that the link is slow if either end has such a network limit even while its owner is away. Otherwise, each second in which its transfers
// to a peer wait for the network lets it compress the next 32 MiB for that peer. A fast link builds up no such allowance, and an encoder
// that holds up a link uses it up. A slow link needs up to a quarter of a second to show. Blobs below 64 KiB often stay plain, because
// buffers take them without waiting. The receiver states in each transfer whether it reads compressed chunks, so an older peer gets none.
//
// A network limit counts a chunk's size on the network, but at least an eighth of its content (maxGain). At the default limit of a PC in
// use, a sender therefore compresses at most 4 MiB/s. Offsets, digests, receipts and the stall rule refer to the content.
//
// # Downloads in a subnet
//
// Before the download of a shared file of 64 KiB or more (minTracked) leaves its subnet, it asks a tracker there which agents are fetching
// the same file, and reads from those (neighbours.go). The file then enters each subnet once, which spares a branch's link but costs a few
// seconds where the link is fast. A reader waits a minute for one slow predecessor, which may be at fault itself (busyLong), so a very slow
// link can carry a second copy. It does not wait for a PC that looks in use, so more copies can cross the link while PCs look so.
//
// # Chains
//
// Client.Forward orders a blob's holders so that the chain enters each subnet once. It sends the copies itself in these cases:
//
//   - The blob is smaller than 64 KiB, so that a second hop would cost more than it saves (minForwarded).
//   - Units wait for the blob, as for a shared file, and none of its holders is always on. A PC's limit counts both directions, so a chain
//     of PCs is slow. At most two of these copies go to the same remote subnet.
//   - The pool has no always-on agent and at most 14 PCs, which together take no more than a gigabit link sends (smallPool).
//
// A chain skips a holder that takes more than 5 s plus a second for each MiB (nextAfter, fairRate). It cannot tell a slow link from a slow
// holder, so it waits if the next copy would cross the same link: to an always-on agent, or into another subnet (chain.isGateway).
//
// # Checksums
//
// A Dir verifies a blob's SHA-256 as it writes it, and keeps a CRC-32C of the same bytes in memory. Later checks for damage use that,
// because it is many times faster. The scrub, which is due after five days (replica.ScrubAfter), and all checks after a restart use the
// digest. The CRC finds a disk's accidents, but does not stop a program that can write to the state folder. A packed file and a result are
// still hashed twice on some peers, because they and their packs have separate digests.
package blobs
