// Package harvest decides how much work may run on this PC, and remembers how well it kept out of its owner's way.
//
//	signals ─▶ Decide (pure) ─▶ Apply: executors stop, go on, units go back
//	policy ───▲        │
//	commands ─┘        └──▶ why, the last day's decisions, histograms, the cores that gossip offers
//
// Laws of a decision, each tested:
//   - what is not known, or is older than signals.Stale, counts as the owner being here; it never lets anything run;
//   - more activity of the owner never gives more cores;
//   - the owner's pause always wins, and only the owner lifts it;
//   - fewer cores at once, more of them late: a signal that toggles each second starts nothing;
//   - core by core: where others use 4.2 of 8 cores, work has 3;
//   - where memory is short, work goes back at once instead of being frozen.
//
// An agent of class always-on has no owner: it may use all cores unless it is paused, and looks at no signal.
//
// What is kept in the state folder: the owner's pause, at once, and figures (two histograms of promise P9, disturbances,
// CPU time a day), only when they changed and at most once an hour, or a minute where they are exported. The last day's
// decisions and processor use show when the owner was here, so they are on disk only from a clean stop to the next start.
//
// # Offers and metered networks
//
// The cores that a PC offers in gossip change at most every ten minutes, so that gossip does not show when the owner came and went
// (OfferEvery). A PC without cores looks in use (peer.Member.InUse), and can still look so for that long after it has started to work.
//
// On a metered network that the policy does not allow, the agent drains, so that it takes no data from others. Its network limit is then
// the lowest one, 32 KiB/s (blobs.Throttle), at which it still delivers its own results and checkpoints.
//
// # When a PC may be woken
//
// The WakeTerms forbid waking a machine with a battery, which may be a laptop in a bag. They also forbid it in these cases (terms.go):
//
//   - The PC is outside its hours, or its owner does not count as away yet.
//   - The PC is paused. Peers see the end of that time, so it is rounded up to the next full hour.
//   - The PC went to sleep within two minutes of the last logout (afterLogout). Windows' Fast Startup announces a shutdown in that way.
//   - The agent has not been able to see keyboard and mouse for two minutes (maxBlind).
//
// Desktops reset their idle time at a resume. On a locked screen, an input within 3 s of a resume therefore does not count (resumeNoise).
package harvest
