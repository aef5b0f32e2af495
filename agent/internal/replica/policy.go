package replica

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// minOnline is how many replicas of a needed blob must be online. Repair is urgent below it, and eviction never goes below it.
const minOnline = 2

// JobStates tells the state of jobs. Over and Fetched return true only if that is certain, because it releases blobs.
type JobStates interface {
	Runnable(id jobs.JobID) error
	Over(id jobs.JobID) (cancelled, sealed bool)
	Expired(id jobs.JobID) bool
	MayReturn(id jobs.JobID) bool // see records.Store.MayReturn
	Fetched(id jobs.JobID, pack jobs.Digest) bool
}

// Policy holds the rules of retention. It has no state and no side effects: its answers depend only on Jobs and the arguments.
type Policy struct {
	Jobs JobStates
	// OnlySpares is set if agents have replicas of this peer's blobs, as for the coordinator. It then keeps none against a wrong date.
	OnlySpares bool
}

// mayReturn reports whether a job's blobs are kept although it has expired, in case the date is wrong.
func (p Policy) mayReturn(job jobs.JobID) bool { return !p.OnlySpares && p.Jobs.MayReturn(job) }

// Need is what a job requires of one of its blobs. The zero value means that the job does not need the blob.
type Need struct {
	// Replicas is how many agents should store the blob.
	Replicas int
	// Confirmations is how many other agents must confirm their replica before a copy is evicted. With 0, the last copy may go.
	Confirmations int
}

// Any reports whether the blob is needed at all.
func (n Need) Any() bool { return n.Replicas > 0 }

// Need returns what the claim's job requires of a blob.
func (p Policy) Need(c blobs.Claim, d jobs.Digest) Need {
	switch {
	case c.Kind == blobs.Unpacked || p.Jobs.Fetched(c.Job, d):
		return Need{}
	case p.Jobs.Runnable(c.Job) != nil && (c.Kind.IsCache() || !p.mayReturn(c.Job)):
		return Need{}
	case c.Kind == blobs.Checkpoint:
		return Need{Replicas: peer.CheckpointCopies}
	case isReplica(c):
		// It may stand in for a full agent. With fewer other copies, repair would bring it back.
		return Need{Replicas: peer.Copies, Confirmations: peer.Copies}
	}
	return Need{Replicas: peer.Copies, Confirmations: minOnline}
}

// isReplica reports whether a copy was placed for its durability, rather than made or fetched for this peer's own use.
func isReplica(c blobs.Claim) bool { return c.Kind == blobs.Input || c.Kind == blobs.Pack }

// Released reports whether the submitter has given up a blob, by ending its job or by downloading it.
func (p Policy) Released(job jobs.JobID, d jobs.Digest) bool {
	return p.isOver(job) || p.Jobs.Fetched(job, d)
}

func (p Policy) isOver(job jobs.JobID) bool {
	cancelled, sealed := p.Jobs.Over(job)
	return cancelled || sealed
}

// Situation describes the peer that considers deleting its copies.
type Situation struct {
	Self          jobs.AgentID
	Members       []peer.Member
	IsCoordinator bool
	Busy          []jobs.JobID                       // jobs with running or queued units on this peer
	Unpinned      func(jobs.JobID, jobs.Digest) bool // all units that used the blob as their own input have ended
}

func (s Situation) isBusy(job jobs.JobID) bool { return slices.Contains(s.Busy, job) }

// isAssigned reports whether this peer should store a blob. The coordinator should store every blob that it was given.
func (s Situation) isAssigned(d jobs.Digest) bool {
	isSelf := func(m peer.Member) bool { return m.ID == s.Self }
	return s.IsCoordinator || slices.ContainsFunc(peer.Holders(d, s.Members, peer.Copies), isSelf)
}

// EvictionOrder returns the entries that a full peer may evict, the first to go in front. Each still requires the confirmations
// that Need demands for its claims.
func (p Policy) EvictionOrder(entries []blobs.Entry, s Situation) []blobs.Entry {
	return blobs.EvictionOrder(entries, blobs.Terms{
		Self:     s.Self,
		Busy:     s.isBusy,
		Unpinned: s.Unpinned,
		Stays:    func(_ blobs.Claim, d jobs.Digest) bool { return s.isAssigned(d) },
		Queued:   func(job jobs.JobID) bool { return p.Jobs.Runnable(job) == nil },
		Expired:  func(job jobs.JobID) bool { return p.Jobs.Expired(job) && !p.mayReturn(job) },
		Over:     p.isOver,
		Released: p.Released,
	})
}

// InUse reports whether a unit on this peer may be reading a cached blob.
func (Policy) InUse(e blobs.Entry, s Situation) bool {
	return slices.ContainsFunc(e.Claims, func(h blobs.Held) bool {
		return h.Kind.IsCache() && s.isBusy(h.Job) && !s.Unpinned(h.Job, e.Blob.Digest)
	})
}

// Surplus returns the claims of replicas that placement now assigns to other agents, and those agents. Such a claim may be
// dropped without any lack of space, once all of them have confirmed their replica.
func (p Policy) Surplus(e blobs.Entry, s Situation) (claims []blobs.Claim, holders []peer.Member) {
	holders = peer.Holders(e.Blob.Digest, s.Members, peer.Copies)
	if len(holders) < peer.Copies || s.isAssigned(e.Blob.Digest) {
		return nil, nil
	}
	for _, h := range e.Claims {
		if isReplica(h.Claim) && !s.isBusy(h.Job) && p.Need(h.Claim, e.Blob.Digest).Any() {
			claims = append(claims, h.Claim)
		}
	}
	return claims, holders
}
