package coordinator

import (
	"cmp"
	"context"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// knownKeys returns the register, completed with the keys that the coordinator knows only in other ways: those that were revoked,
// are in the pool or the inventory, or have signed a record. They joined before the register existed, or before it was lost.
func (c *Coordinator) knownKeys() (map[jobs.KeyID]*gridv1.KeyEntry, error) {
	all, err := c.admit.Keys()
	complete := func(who identity.Caller) {
		entry := cmp.Or(all[who.ID], &gridv1.KeyEntry{})
		if entry.GetRole() == gridv1.Role_ROLE_UNSPECIFIED {
			entry.Role, entry.Class, entry.Owner = gridv1.Role(who.Role), gridv1.Class(who.Class), who.Owner
		}
		all[who.ID] = entry
	}
	for _, who := range c.node.Store.Certified() {
		complete(who)
	}
	for _, m := range slices.Concat(c.node.Members(), c.inventory.Offline()) {
		complete(identity.Caller{ID: m.ID, Role: m.Role, Class: m.Class, Owner: c.inventory.Entry(m.ID).GetOwner()})
	}
	for _, r := range c.node.Revocations().All() {
		complete(identity.Caller{ID: r.Key})
	}
	return all, err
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
	delete(all, c.node.ID())
	reply, revoked := &gridv1.KeyListReply{}, c.node.Revocations()
	for id, entry := range all {
		if entry.GetOwner() == id.String() { // The token named no owner.
			entry.Owner = ""
		}
		machine := c.inventory.Entry(id)
		reply.Keys = append(reply.Keys, &gridv1.ListedKey{
			Id: id[:], Entry: entry, Host: machine.GetDetails().GetHost(), Left: machine.GetLeft(), Revoked: revoked.Has(id),
		})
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
