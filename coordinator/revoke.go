package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Revoke takes keys out of the grid: everybody who is here hears it before it returns, others as soon as they are back.
func (s *control) Revoke(ctx context.Context, req *gridv1.RevokeRequest) (*gridv1.RevokeReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Control_Revoke_FullMethodName); err != nil {
		return nil, err
	}
	who, err := c.keysToRevoke(req)
	if err != nil {
		return nil, err
	}
	reply, before := &gridv1.RevokeReply{}, c.node.Revocations()
	var list []identity.Revocation
	for _, w := range who {
		if w.ID == c.node.ID() {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is this coordinator", w.ID.Short()),
				"where others have its keys, stop it and make a new grid: gridcoordinator init")
		}
		list = append(list, identity.Revocation{Key: w.ID, Since: time.Now(), Reason: req.GetReason()})
		reply.Revoked = append(reply.Revoked, &gridv1.RevokedKey{Key: w.ID[:], Role: gridv1.Role(w.Role), Owner: w.Owner, Before: before.Has(w.ID)})
	}
	told, of, err := c.node.Revoke(ctx, list)
	counts := func(r identity.Revocation) bool { return !before.Has(r.Key) && c.node.Revocations().Has(r.Key) }
	if err != nil && slices.ContainsFunc(list, counts) {
		return nil, jobs.WithHint(fmt.Errorf("it is revoked, and %d of %d agents that are on know, but this coordinator cannot keep it: %w", told, of, err),
			"free space on its disk; after a restart it gets the revocation from the agents")
	}
	if err != nil {
		return nil, err
	}
	for _, w := range who {
		c.log.Warn("revoked", "id", w.ID, "role", w.Role, "owner", w.Owner, "reason", req.GetReason())
	}
	reply.Told, reply.Agents = uint32(told), uint32(of)
	return reply, nil
}

// keysToRevoke returns the keys that a request names. If it names a token, that is unusable from now on.
func (c *Coordinator) keysToRevoke(req *gridv1.RevokeRequest) ([]identity.Caller, error) {
	var admitted []jobs.KeyID
	if req.GetToken() != "" {
		var err error
		if admitted, err = c.admit.CloseToken(req.GetToken()); err != nil {
			return nil, err
		}
	}
	entries, err := c.knownKeys()
	if err != nil { // A full or damaged disk must not prevent a revocation.
		c.log.Warn("cannot read the register of keys", "err", err)
	}
	known := make(map[jobs.KeyID]identity.Caller, len(entries))
	for id, e := range entries {
		known[id] = identity.Caller{ID: id, Role: peer.Role(e.GetRole()), Class: peer.Class(e.GetClass()), Owner: e.GetOwner()}
	}
	if req.GetToken() == "" {
		return pick(known, req.GetKey(), req.GetOwner())
	}
	found := make([]identity.Caller, len(admitted))
	for i, id := range admitted {
		found[i] = known[id]
		found[i].ID = id
	}
	return found, nil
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
