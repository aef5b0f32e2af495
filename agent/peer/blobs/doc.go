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
package blobs
