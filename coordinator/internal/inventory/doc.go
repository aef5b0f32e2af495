// Package inventory keeps the coordinator's list of enrolled machines. It does not store when a machine was on or
// whether its owner was present.
//
// # The age of the details
//
// An agent checks in at least every 15 minutes (peer.CheckInEvery), so its details can be that old. It repeats the checks of its disk,
// network and power settings about as often (doctor.Monitor). Their findings wait for the next check-in, because a prompt one could reveal
// the owner's presence. They can therefore be 30 minutes old.
//
// # Agents that are too old
//
// The answer to a check-in drains an agent that is too old (isTooOld). Such an agent stays in the pool, because it needs the other
// members to download its upgrade. Its first check-in after the upgrade ends that drain, but not an operator's. A coordinator that is
// restored may be unable to tell the two apart. It then takes the drain for an operator's, which lasts until gridctl undrain.
//
// # Replaced machines
//
// A machine counts as replaced if it is off, and has not checked in since another one appeared with its host name (namesakes.go). It does
// not count if it has renewed its certificate since the other joined, or has announced a sleep from which the grid may wake it. Any other
// sleeping PC looks like one that is off.
//
// A PC must not succeed others by taking their host name. A rename therefore counts only on the day of joining or the next, in UTC, when
// the installation may have caused it (Service.noteRename). A name that a machine shares with more than 32 others, such as localhost,
// identifies none of them and is ignored (maxNamesakes).
//
// # Absent machines
//
// The date of an absence is inferred from the machine's last certificate (absence.go). A machine that is on renews that after a week, half
// of identity.CertificateLife, and the register of keys stores only the week of the renewal. The date is the last day on which the machine
// can have been on, so it may have been off for up to two weeks longer. A restored coordinator has forgotten renewals, and counts from the
// restore.
//
// # Faults and unanswered wakes
//
// A fault that stewards report stays for four days after its job last ran, which spans a long weekend (faultLifetime). It ends earlier if
// the job still runs and its stewards have cleared the machine. A finding of a submitter's verification stays for 14 days, because no later
// job confirms or clears it (findingLifetime). An operator can clear both.
//
// The inventory counts the wakes in a row that a machine did not answer (wakes.go), and the machine is marked from the third on
// (wakeFailureLimit in package why). An answer resets the count, and so does turning the policy key wake off.
package inventory
