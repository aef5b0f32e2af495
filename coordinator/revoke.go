package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Revoke takes keys out of the grid: everybody who is here hears it before it returns, others as soon as they are back.
func (s *control) Revoke(ctx context.Context, req *gridv1.RevokeRequest) (*gridv1.RevokeReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Control_Revoke_FullMethodName); err != nil {
		return nil, err
	}
	defer c.restores.Record(ctx) // Also after an error: the change may have been made in part.
	if req.GetToken() != "" {
		return c.revokeToken(ctx, req)
	}
	who, err := pick(c.knownCallers(), req.GetKey(), req.GetOwner())
	if err != nil {
		return nil, err
	}
	return c.revokeKeys(ctx, who, req)
}

func (c *Coordinator) revokeKeys(ctx context.Context, who []identity.Caller, req *gridv1.RevokeRequest) (*gridv1.RevokeReply, error) {
	reason, revokes := req.GetReason(), identity.Revocations.Voids
	if req.GetLeft() {
		reason, revokes = cmp.Or(reason, leftReason), identity.Revocations.Has
	}
	reply, before := &gridv1.RevokeReply{}, c.node.Revocations()
	var list []identity.Revocation
	for _, w := range who {
		if w.ID == c.node.ID() {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is this coordinator", w.ID.Short()),
				"where others have its keys, stop it and make a new grid: gridcoordinator init")
		}
		list = append(list, identity.Revocation{Key: w.ID, Since: time.Now(), Reason: reason, Left: req.GetLeft()})
		reply.Revoked = append(reply.Revoked, &gridv1.RevokedKey{Key: w.ID[:], Role: gridv1.Role(w.Role), Owner: w.Owner, Before: revokes(before, w.ID)})
	}
	told, of, err := c.revokeAudited(ctx, list)
	counts := func(r identity.Revocation) bool {
		return !revokes(before, r.Key) && revokes(c.node.Revocations(), r.Key)
	}
	if err != nil && slices.ContainsFunc(list, counts) {
		return nil, jobs.WithHint(fmt.Errorf("it is revoked, and %d of %d agents that are on know, but this coordinator cannot keep it: %w", told, of, err),
			"free space on its disk; after a restart it gets the revocation from the agents")
	}
	if err != nil {
		return nil, err
	}
	for _, w := range who {
		c.log.Warn("revoked", "id", w.ID, "role", w.Role, "owner", w.Owner, "reason", reason)
	}
	reply.Told, reply.Agents = uint32(told), uint32(of)
	return reply, nil
}

// revokeToken revokes a token and the keys that have joined with it.
func (c *Coordinator) revokeToken(ctx context.Context, req *gridv1.RevokeRequest) (*gridv1.RevokeReply, error) {
	token, err := c.admit.CloseToken(req.GetToken())
	if err != nil {
		return nil, err
	}
	if token.StoreErr == nil {
		c.auditCaller(ctx, audit.TokenRevoke, token.ID)
	}
	reply := &gridv1.RevokeReply{}
	if len(token.Keys) > 0 {
		known, who := c.knownCallers(), make([]identity.Caller, len(token.Keys))
		for i, id := range token.Keys {
			who[i] = known[id]
			who[i].ID = id
		}
		reply, err = c.revokeKeys(ctx, who, req)
	}
	if token.StoreErr != nil {
		err = cmp.Or(err, errors.New("the keys that joined with the token are revoked"))
		return nil, jobs.WithHint(fmt.Errorf("%w; the token is still usable: %w", err, token.StoreErr),
			"free space on the coordinator's disk, and run this command again")
	}
	c.log.Warn("revoked a token", "token", token.ID, "used", len(token.Keys))
	return reply, err
}

// knownCallers returns the role, class and owner of each known key, as far as they can be read.
func (c *Coordinator) knownCallers() map[jobs.KeyID]identity.Caller {
	entries, err := c.knownKeys()
	if err != nil { // A damaged disk must not prevent a revocation.
		c.log.Warn("cannot read the register of keys", "err", err)
	}
	known := make(map[jobs.KeyID]identity.Caller, len(entries)+1)
	known[c.node.ID()] = c.node.Identity().Caller()
	for id, key := range entries {
		e := key.GetEntry()
		known[id] = identity.Caller{ID: id, Role: peer.Role(e.GetRole()), Class: peer.Class(e.GetClass()), Owner: e.GetOwner()}
	}
	return known
}

// pick returns those of an owner, or the one whose key ID begins so. One whose whole ID is named need not be known.
func pick(known map[jobs.KeyID]identity.Caller, key, owner string) ([]identity.Caller, error) {
	if id, err := jobs.ParseKeyID(key); err == nil {
		who := known[id]
		who.ID = id
		return []identity.Caller{who}, nil
	}
	var found []identity.Caller
	for _, who := range slices.SortedFunc(maps.Values(known), func(a, b identity.Caller) int { return a.ID.Compare(b.ID) }) {
		if owner != "" && who.Owner == owner || owner == "" && strings.HasPrefix(who.ID.String(), key) {
			found = append(found, who)
		}
	}
	switch {
	case len(found) == 0 && owner != "":
		return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "no key of %q is known here", owner),
			"the name is that of `gridcoordinator token --owner`; `gridcoordinator keys` lists owners and keys")
	case len(found) == 0:
		return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "no key is known here that begins with %s", key),
			"a restored coordinator relearns keys within a week; the full 64-digit ID always works")
	case len(found) > 1 && owner == "":
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%d keys begin with %s", len(found), key), "name more digits")
	}
	return found, nil
}
