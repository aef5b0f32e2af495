// Package wake lets a pool work while its PCs sleep.
//
// Before a PC sleeps or stops, it signs a notice. The notice says whether and how the PC may be woken, what it can run, and how
// far the jobs are whose reports it keeps. Every peer keeps the newest notice of each machine on a Board, on disk.
//
//	notice.go, board.go, share.go   notices, their storage, and their exchange between peers
//	progress.go                     the units that are finished although their reports are on absent PCs
//	choose.go                       which PCs to wake, and through which peers; a pure function
//	waker.go, relay.go              waking a PC: the magic packet, the wait for its answer, and back-off
//	timer.go                        when a sleeping PC wakes by itself; a pure function
//	stay.go                         when a PC that the grid woke goes back to sleep
//
// A notice permits waking only from the moment the PC announces sleep until it resumes. A PC that crashed, was shut down, or
// could not send its notice therefore gets no packet. However, a peer that was offline while the PC was awake still has the PC's
// earlier notice. It may try to wake the PC until it gets the newer notice from another peer.
//
// Notices are claims of their signers. A false one can waste packets for the signer's own address, or delay units until the
// signer is revoked. It cannot make a result count.
package wake
