package coordinator

import (
	"cmp"
	"context"
	"crypto/ed25519"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/restores"
	"idlegrid/jobs"
)

// openAudit opens the audit log, and adds what the coordinator has stored but not logged. It needs the node, the restore detector and
// the inventory.
func (c *Coordinator) openAudit(maxBytes int64, issuer ed25519.PublicKey, dial func(string, jobs.AgentID) (grpc.ClientConnInterface, error)) {
	log := c.log.With("component", "audit")
	c.audit = audit.Open(c.dir, maxBytes, log)
	c.audit.Record(audit.Event{Kind: audit.Start, By: audit.PartyOf(c.node.Identity().Caller()), Issuer: identity.KeyIDOf(issuer).String()})
	c.follower = audit.NewFollower(c.audit, audit.Grid{
		Store: c.node.Store, Root: c.node.Identity().Root, Members: c.node.Members, Dial: dial, Describe: c.describeKey,
		Progress: func(job records.Job) (open, known bool) {
			count := c.gather.Polled(job)
			return count.Open > 0, count.Known
		},
	}, log)
	c.restores.AddPart("audit", restores.Part{Restored: func() error {
		c.audit.Record(audit.Event{Kind: audit.Restored})
		return nil
	}})
}

// describeKey returns what the stored certificates and the inventory say of a key.
func (c *Coordinator) describeKey(id jobs.KeyID) audit.Party {
	who, _ := c.node.Store.Author(id)
	who.ID = id
	machine := c.inventory.Entry(id)
	if machine != nil {
		who.Role, who.Owner = peer.Agent, cmp.Or(who.Owner, machine.GetOwner())
	}
	party := audit.PartyOf(who)
	party.Host = machine.GetDetails().GetHost()
	return party
}

// auditCaller logs an event by the caller of the current call. token is the ID of a token, or empty.
func (c *Coordinator) auditCaller(ctx context.Context, kind audit.Kind, token string) {
	e := c.callEvent(ctx)
	e.Kind, e.Token = kind, token
	c.audit.Record(e)
}

// revokeAudited is node.Revoke with the caller of the current call in the audit log.
func (c *Coordinator) revokeAudited(ctx context.Context, list []identity.Revocation) (told, of int, err error) {
	defer c.follower.Revoking(c.callEvent(ctx), list)()
	return c.node.Revoke(ctx, list)
}

// auditPage logs an event of the web UI, which knows a machine only by its key.
func (c *Coordinator) auditPage(e audit.Event) {
	if id, err := jobs.ParseKeyID(e.Target.Key); err == nil {
		e.Target = c.describeKey(id)
	}
	c.audit.Record(e)
}
