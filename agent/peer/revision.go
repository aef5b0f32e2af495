package peer

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"idlegrid/jobs"
)

// Revision counts the compatible additions to protocol Version. Peers of all revisions share a pool; the first release has
// revision 0.
const Revision = 7

// RevisionStop is the first revision whose agents list unfinished units, and stop single ones.
const RevisionStop = 7

// RevisionWeights is the first revision whose peers place blobs by Holders instead of LegacyHolders.
const RevisionWeights = 6

// RevisionNeighbours is the first revision whose agents track the downloads in their subnet.
const RevisionNeighbours = 6

// RevisionArchive is the first revision whose peers archive ended jobs, which then do not count towards their limit of jobs.
const RevisionArchive = 5

// RevisionListing is the first revision whose peers list the new records of selected jobs, instead of sending all records.
const RevisionListing = 4

// RevisionManyConnections is the first revision whose peers allow a login hundreds of connections instead of 32.
const RevisionManyConnections = 4

// RevisionWake is the first revision whose peers keep sleep notices and wake PCs.
const RevisionWake = 3

// RevisionEffects is the first revision whose agents report a unit's jobs.Effects, and return the inputs that it has rewritten.
const RevisionEffects = 3

// RevisionForward is the first revision whose agents fetch a replica from another agent when the coordinator asks.
const RevisionForward = 3

// RevisionRanges is the first revision whose peers serve ranges of blobs, and admit and run jobs with packed inputs.
const RevisionRanges = 2

// RevisionGroups is the first revision whose agents run confidential jobs.
const RevisionGroups = 2

// RevisionControl is the first revision whose stewards hold jobs, and whose agents explain why a job waits.
const RevisionControl = 1

// RevisionInventory is the first revision whose agents check in with the coordinator.
const RevisionInventory = 1

// CheckInEvery is the longest time between two check-ins of an agent that can reach the coordinator.
const CheckInEvery = 15 * time.Minute

// RequireStewards returns an error that names the agents to upgrade, if any that could be a steward is older than revision.
// A member without an address is off.
func RequireStewards(members []Member, revision int, feature string) error {
	const maxNamed = 10
	var old []string
	for _, m := range members {
		if m.Role == Agent && m.Class.weight() > 0 && m.Revision < revision {
			old = append(old, fmt.Sprintf("%s (%s)", m.ID.Short(), cmp.Or(m.Address, "off")))
		}
	}
	if len(old) == 0 {
		return nil
	}
	if len(old) > maxNamed {
		old = append(old[:maxNamed], fmt.Sprintf("and %d more", len(old)-maxNamed))
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unsupported, "%s needs a newer gridagent on %s", feature, strings.Join(old, ", ")),
		"ask the operator to upgrade these agents, or to retire those that no longer exist with: gridcoordinator revoke --left KEY")
}
