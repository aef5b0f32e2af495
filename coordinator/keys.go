package coordinator

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func entryOf(who identity.Caller) *gridv1.KeyEntry {
	return &gridv1.KeyEntry{Role: gridv1.Role(who.Role), Class: gridv1.Class(who.Class), Owner: who.Owner}
}

// seenKeys returns the keys, other than its own, that the coordinator knows without the register: those in the pool or the
// inventory, and those whose certificates it has stored.
func (c *Coordinator) seenKeys() map[jobs.KeyID]*gridv1.KeyEntry {
	seen := map[jobs.KeyID]*gridv1.KeyEntry{}
	for _, who := range c.node.Store.Certified() {
		seen[who.ID] = entryOf(who)
	}
	for _, m := range c.inventory.WithLeft() {
		id := jobs.KeyID(m.GetId())
		seen[id] = cmp.Or(seen[id], &gridv1.KeyEntry{Role: gridv1.Role(peer.Agent), Class: m.GetClass(), Owner: m.GetOwner()})
		seen[id].Left = m.GetLeft()
	}
	delete(seen, c.node.ID())
	return seen
}

// knownKeys returns the register, completed with the keys that were seen, revoked or refused a renewal. After an error it still
// returns those that it could read.
func (c *Coordinator) knownKeys() (map[jobs.KeyID]*gridv1.ListedKey, error) {
	register, err := c.admit.Keys()
	others, revoked := c.seenKeys(), c.node.Revocations()
	for _, who := range c.admit.Refused() {
		others[who.ID] = cmp.Or(others[who.ID], entryOf(who))
	}
	for _, r := range revoked.All() {
		if !r.Filler && others[r.Key] == nil {
			others[r.Key] = &gridv1.KeyEntry{}
		}
	}
	all := map[jobs.KeyID]*gridv1.ListedKey{}
	list := func(id jobs.KeyID, entry *gridv1.KeyEntry) {
		all[id] = &gridv1.ListedKey{
			Id: id[:], Entry: entry, Host: c.inventory.Entry(id).GetDetails().GetHost(), State: c.keyState(id, register[id], revoked),
		}
	}
	for id, entry := range others {
		list(id, entry)
	}
	for id, entry := range register {
		if other := others[id]; entry.GetRole() == gridv1.Role_ROLE_UNSPECIFIED && other != nil {
			proto.Merge(entry, other)
		}
		list(id, entry)
	}
	return all, err
}

// keyState returns the state of a ListedKey. registered is nil if the key is not in the register.
func (c *Coordinator) keyState(id jobs.KeyID, registered *gridv1.KeyEntry, revoked identity.Revocations) string {
	switch {
	case revoked.Voids(id):
		return "revoked"
	case revoked.Has(id):
		return "left"
	case registered == nil:
		return "unregistered"
	case registered.GetLeft():
		return "left-unrevoked"
	case c.admit.Lapsed(registered):
		return "lapsed"
	}
	return "active"
}

// Keys lists the keys of people, by owner, and then those of machines, by host name.
func (s *tokens) Keys(ctx context.Context, _ *gridv1.KeyListRequest) (*gridv1.KeyListReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Tokens_Keys_FullMethodName); err != nil {
		return nil, err
	}
	all, err := c.knownKeys()
	if err != nil {
		return nil, err
	}
	reply := &gridv1.KeyListReply{}
	for id, key := range all {
		if key.GetEntry().GetOwner() == id.String() { // The token named no owner.
			key.Entry.Owner = ""
		}
		reply.Keys = append(reply.Keys, key)
	}
	slices.SortFunc(reply.GetKeys(), func(a, b *gridv1.ListedKey) int {
		return cmp.Or(cmp.Compare(listingGroup(a), listingGroup(b)), cmp.Compare(a.GetHost(), b.GetHost()),
			cmp.Compare(a.GetEntry().GetOwner(), b.GetEntry().GetOwner()), slices.Compare(a.GetId(), b.GetId()))
	})
	return reply, nil
}

// listingGroup puts people before machines.
func listingGroup(k *gridv1.ListedKey) int {
	if role := peer.Role(k.GetEntry().GetRole()); role == peer.Operator || role == peer.Submitter {
		return 0
	}
	return 1
}

// Approve lets a key renew its certificate again.
func (s *tokens) Approve(ctx context.Context, req *gridv1.ApproveRequest) (*gridv1.ListedKey, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Tokens_Approve_FullMethodName); err != nil {
		return nil, err
	}
	found, err := pick(c.knownCallers(), req.GetKey(), "")
	if err == nil {
		err = c.node.Revocations().Check(found[0].ID)
	}
	if err != nil {
		return nil, err
	}
	who := found[0]
	if who.Role != peer.Agent && who.Role != peer.Submitter && who.Role != peer.Operator {
		return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "no machine or person is known to have the key %s", who.ID.Short()),
			"start its agent, or run gridctl with its login; `gridcoordinator keys` then lists it")
	}
	if err := admission.Approve(c.node.Store, who, c.log); err != nil {
		return nil, err
	}
	c.log.Warn("approved a key", "id", who.ID, "role", who.Role, "owner", who.Owner)
	return &gridv1.ListedKey{Id: who.ID[:], Entry: entryOf(who), State: "active"}, nil
}
