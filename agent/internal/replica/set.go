package replica

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// Set is blobs that are replicated together: one program, input or pack, or all parts of a checkpoint. It is immutable.
type Set struct {
	Claim blobs.Claim
	Blobs []jobs.Blob // at least one
}

func setOf(job jobs.JobID, kind blobs.Kind, b jobs.Blob) Set {
	return Set{Claim: blobs.Claim{Job: job, Kind: kind}, Blobs: []jobs.Blob{b}}
}

// checkpointSet returns a checkpoint under the claim of the agent that replicates it. Only that agent can release the replicas.
func checkpointSet(sender jobs.AgentID, unit jobs.UnitID, parts []jobs.Blob) Set {
	return Set{Claim: blobs.Claim{Job: unit.Job, Kind: blobs.Checkpoint, Author: sender, Unit: unit.Unit}, Blobs: parts}
}

func (s Set) isCheckpoint() bool { return s.Claim.Kind == blobs.Checkpoint }

func (s Set) unit() jobs.UnitID { return jobs.UnitID{Job: s.Claim.Job, Unit: s.Claim.Unit} }

// digest returns the digest of the first blob.
func (s Set) digest() jobs.Digest { return s.Blobs[0].Digest }

func (s Set) size() (bytes int64) {
	for _, b := range s.Blobs {
		bytes += b.Size
	}
	return bytes
}

// placement returns the first n choices for the set's replicas.
func (s Set) placement(members []peer.Member, n int) []peer.Member {
	if s.isCheckpoint() {
		return peer.CheckpointHolders(s.unit(), members, n)
	}
	return peer.Holders(s.digest(), members, n)
}

// agents is a small set of agent IDs. Its methods never change the receiver, so a value can be handed to another goroutine.
type agents []jobs.AgentID

func (a agents) has(id jobs.AgentID) bool { return slices.Contains(a, id) }

func (a agents) hasMember(m peer.Member) bool { return a.has(m.ID) }

func (a agents) with(ids ...jobs.AgentID) agents {
	for _, id := range ids {
		if !a.has(id) {
			a = append(slices.Clip(a), id)
		}
	}
	return a
}

func (a agents) withMembers(members []peer.Member) agents {
	for _, m := range members {
		a = a.with(m.ID)
	}
	return a
}

func (a agents) without(id jobs.AgentID) agents {
	return slices.DeleteFunc(slices.Clone(a), func(other jobs.AgentID) bool { return other == id })
}

// among returns the members that are in the set, in their order.
func (a agents) among(members []peer.Member) []peer.Member {
	return lists.Filter(members, a.hasMember)
}

func (a agents) count(match func(jobs.AgentID) bool) int {
	return lists.Count(a, match)
}
