// Package wake lets a pool work while its PCs sleep.
//
// Each PC signs a notice for the time in which it is absent. The notice says whether and how the PC may be woken, what it can
// run, and how far the jobs are whose reports it keeps. Every peer stores the newest notice of each machine on a Board.
//
//	notice.go, board.go, share.go   notices, their storage, and their exchange between peers
//	progress.go                     the units that are finished although their reports are on absent PCs
//	choose.go                       which PCs to wake, and through which peers; a pure function
//	waker.go, relay.go              waking a PC: the magic packet, the wait for its answer, and back-off
//	delay.go                        the wait after a sleep that a PC could not announce
//	timer.go                        when a sleeping PC wakes by itself; a pure function
//	stay.go                         whether a PC stays awake or goes to sleep; a pure function
//
// Nothing depends on the system's warning before sleep. A PC keeps its timer set and its notice published while it is awake, and
// peers use the notice once the PC has left the pool. A pause, a change of the policy or a shutdown withdraws the permission. A PC
// that has lost its power could not do that, and may get packets. A peer that has missed the withdrawal may also send some, until
// it gets the newer notice from another peer.
//
// Notices are claims of their signers. A false one can waste packets for the signer's own address, or delay units until the
// signer is revoked. It cannot make a result count.
//
// # Waking by packet
//
// A steward wakes PCs for units that have waited 8 s for the awake agents (its awakeAgentsFirst). Choose wakes one core for each minute of
// work, because a PC needs about that long to wake and to go back to sleep (worthACore). While nothing runs, a unit's time is unknown, so
// it wakes up to three PCs anyway. PCs that keep units of the job frozen come first.
//
// A PC gets a packet every 10 s for a minute (resendAfter, answerTimeout). If it does not answer, it is left alone for 10 minutes, and
// twice as long after each further attempt, up to eight hours (minBackoff, maxBackoff). A PC that has answered may have to wait until its
// owner counts as away, as when GNOME turns an unlocked screen on. No other PC is woken in its place for up to 20 minutes (maxStartDelay).
//
// After a sleep that the PC could not announce, peers first wait for the policy's idle time, because the owner may have pressed the
// button (Availability.Delay). Package harvest decides whether a PC may be woken at all.
//
// # Waking by timer
//
// The PCs of a subnet take turns, so that one of them checks for work every ten minutes (defaultSpacing). Each does so at most once an hour
// (minTurns), so a subnet with fewer than six PCs checks less often. A PC that no packet can reach wakes every hour. A timer is set less
// than 24 hours ahead, because many real-time clocks fire a later one too early (timerHorizon). A PC that may not work in that time
// sets none.
//
// # Staying awake
//
// Decide holds a PC awake while it works, serves peers or sends results, and for a minute afterwards, which bridges a change of stewards
// (stayAfterUse). Results of which none gets through count for 30 minutes (sendTimeout). After a resume, the PC waits up to 90 s for its
// network, because a switch port can need 50 s (NetworkTimeout).
//
// It waits up to five minutes for other programs to free the processor, because a program that never ends must not cost a night's energy
// (othersTimeout). A PC that stays busy is left to its power plan. It is tried again after one to four hours (minBusyPause, maxBusyPause),
// and then for 15 minutes, because it may be busy for longer after every resume (othersRetryTimeout).
//
// # Going back to sleep
//
// Decide suspends a PC that the grid has woken, or has kept awake past the desktop's sleep timeout, because a desktop may ask for sleep
// only once. Any other PC is left to its power plan, as is a woken one after an input or a restart of its agent.
//
// The suspend is postponed while the PC is reserved for a presentation or an exclusive program, and while other programs use a quarter of
// a core (busyLoad). A web page can cause a load below three quarters of a core all night (heavyLoad). Such a load therefore delays a sleep
// that the desktop wants by at most half an hour (lightLoadTimeout). Package power has further reasons to refuse a suspend.
package wake
