package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/jobs"
)

const (
	// maxRevokedByLeaving is the length of the list of revocations from which leaving adds no more keys. The rest is kept for the
	// operator.
	maxRevokedByLeaving = identity.MaxRevoked / 2
	// retireTimeout bounds the notifying of agents while the caller waits. The others get the list at their next sync.
	retireTimeout = 2 * time.Second
	leftReason    = "left the grid"
)

// retire revokes the key of a machine or person that leaves, and keeps its results. If it returns an error, the key stays valid
// until its certificate expires.
func (c *Coordinator) retire(ctx context.Context, who identity.Caller) error {
	refusal := mayRevokeOnLeaving(who, c.node.Store.RunnableJobs(), len(c.node.Revocations().All()))
	if entry, err := c.admit.Entry(who.ID); err == nil && entry.GetLeft() && refusal != nil {
		return refusal // Repeated calls must not fill the audit log or the history of stamps.
	}
	markErr := c.admit.MarkLeft(who)
	if who.Role == peer.Agent {
		markErr = errors.Join(markErr, c.inventory.MarkLeft(who.ID))
	}
	if markErr != nil { // A full disk must not prevent the revocation.
		c.log.Warn("cannot record that a key has left", "id", who.ID, "err", markErr)
	}
	c.log.Info("left the grid", "id", who.ID, "role", who.Role, "owner", who.Owner)
	c.auditCaller(ctx, audit.Leave, "")
	defer c.restores.Record(ctx)
	if refusal != nil {
		return errors.Join(refusal, markErr)
	}
	notify, cancel := context.WithTimeout(context.WithoutCancel(ctx), retireTimeout)
	defer cancel()
	_, _, err := c.revokeAudited(notify, []identity.Revocation{{Key: who.ID, Since: time.Now(), Reason: leftReason, Left: true}})
	return err
}

// mayRevokeOnLeaving returns why a key that leaves is not revoked, given the live jobs and the number of revoked keys.
func mayRevokeOnLeaving(who identity.Caller, live []records.Job, revoked int) error {
	var why string
	switch {
	case slices.ContainsFunc(live, func(j records.Job) bool { return j.Manifest.Submitter == who.ID }):
		why = "that would end its unsealed jobs"
	case revoked >= maxRevokedByLeaving:
		why = "the list of revoked keys is too long"
	default:
		return nil
	}
	return jobs.Errorf(jobs.Exhausted, "%s; its certificate ends on %s and will not be renewed", why, who.NotAfter.UTC().Format(time.DateOnly))
}
