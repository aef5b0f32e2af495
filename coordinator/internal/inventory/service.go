package inventory

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

// refreshTimeout bounds the wait for an agent that was asked to check in.
const refreshTimeout = 2 * time.Second

// CheckIn records an agent's details and returns its settings.
func (s *Service) CheckIn(ctx context.Context, req *gridv1.CheckInRequest) (*gridv1.CheckInReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Inventory_CheckIn_FullMethodName)
	if err != nil {
		return nil, err
	}
	if !s.limits.allow(who.ID) {
		return nil, jobs.Errorf(jobs.Exhausted, "agent %s checks in too often; try again in a few seconds", who.ID.Short())
	}
	if address, err := netip.ParseAddrPort(req.GetAddress()); err != nil || address.Addr().Zone() != "" {
		return nil, jobs.Errorf(jobs.Invalid, "check-in with the address %.80q: expected IP:port", req.GetAddress())
	}
	stamp := s.restores.Observe(who.ID, req.GetStamp())
	details := sanitize(req.GetDetails())
	tooOld := isTooOld(details, s.version)
	req.Details = details
	upgrade := s.onCheckIn(who.ID, req)
	if previous := s.instances.checkIn(who.ID, req.GetInstance(), details.GetHost(), req.GetAddress()); previous != "" {
		s.Refresh(ctx, who.ID, previous) // a clone checks in again; if the machine has only moved, nothing answers
	}
	known := s.Entry(who.ID).GetNamesakes()
	namesakes, err := s.updateNamesakes(who.ID, details.GetHost())
	if err != nil {
		s.log.Warn("cannot record that a machine was renamed", "agent", who.ID, "err", err)
	}
	entry, err := s.update(who.ID, func(e *gridv1.MachineEntry) {
		e.Namesakes = namesakes
		e.Details, e.Address, e.Left = details, req.GetAddress(), req.GetLeft()
		e.Class, e.Owner, e.PublicKey = gridv1.Class(who.Class), ownerOf(who), who.Key
		e.MeasuredDisturbances = accounts.MeasuredKinds(req.GetDisturbances())
		if !details.GetWake() {
			e.UnansweredWakes = 0
		}
		reconcileDrain(e, req.GetDrained(), tooOld, s.restores.RestoredAt())
	})
	if err != nil { // a full disk must not keep the new gossip key from agents
		s.log.Warn("cannot update the inventory", "agent", who.ID, "err", err)
	}
	if err == nil && !slices.EqualFunc(namesakes, known, bytes.Equal) {
		await.Wake(s.namesakesChanged)
	}
	key, err := s.node.PacketKeyFor(who.ID)
	if err != nil {
		return nil, err
	}
	stored := s.Entry(who.ID)
	isReasonStored := stored != nil && stored.DrainedForVersion != nil // Otherwise the drain would later be taken for an operator's.
	drained := entry.GetDrained() || tooOld && isReasonStored
	reply := &gridv1.CheckInReply{
		Drained: drained, PacketKey: key, CoordinatorName: s.name, Clones: s.instances.clones(who.ID), Stamp: stamp, Upgrade: upgrade,
	}
	if req.GetLeft() { // Last, so that the agent does not get the gossip key that this makes.
		err := s.retire(ctx, who)
		if reply.KeyRevoked = err == nil; err != nil {
			s.log.Warn("an agent has left, but its key is not revoked", "agent", who.ID, "err", err)
		}
	}
	return reply, nil
}

// List returns all enrolled machines, including those that have left.
func (s *Service) List(ctx context.Context, _ *gridv1.InventoryRequest) (*gridv1.InventoryReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Inventory_List_FullMethodName); err != nil {
		return nil, err
	}
	return &gridv1.InventoryReply{Machines: withoutPrograms(s.WithLeft())}, nil
}

// Platforms returns the platforms of the machines that run native jobs, the cores that they offer and, on request, how many of
// them have each common tool.
func (s *Service) Platforms(ctx context.Context, req *gridv1.InventoryRequest) (*gridv1.PlatformsReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Inventory_Platforms_FullMethodName)
	if err != nil {
		return nil, err
	}
	offered := map[string]int{}
	for _, m := range s.node.Members() {
		offered[string(m.ID[:])] = m.Cores
	}
	var native, tested []string
	var cores uint32
	machines := s.Machines()
	for _, m := range machines {
		if why.IsReplaced(m) { // It may have another operating system now.
			continue
		}
		if m.GetEntry().GetDetails().GetSandbox() == "ready" {
			cores += uint32(offered[string(m.GetId())])
		}
		if platform := m.GetEntry().GetDetails().GetNativePlatform(); platform != "" {
			native = append(native, platform)
			if m.GetEntry().GetDetails().GetPackagesTested() {
				tested = append(tested, platform)
			}
		}
	}
	slices.Sort(native)
	slices.Sort(tested)
	reply := &gridv1.PlatformsReply{Native: slices.Compact(native), NativeCores: &cores, PackagesTested: slices.Compact(tested)}
	if req.GetCountPrograms() {
		candidates, err := s.candidates(machines, req.GetGroup(), who)
		if err != nil {
			return nil, err
		}
		reply.Programs = countPrograms(candidates)
	}
	return reply, nil
}

// Drain stores whether a machine is drained, and asks the machine to apply the setting.
func (s *Service) Drain(ctx context.Context, req *gridv1.DrainRequest) (*gridv1.DrainReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Inventory_Drain_FullMethodName)
	if err != nil {
		return nil, err
	}
	s.restores.Check(ctx, time.Now()) // The agents may know of a restore, and of a revocation that it lost.
	if err := s.node.Revocations().Check(who.ID); err != nil {
		return nil, err
	}
	machine, err := s.find(req.GetId())
	if err != nil {
		return nil, err
	}
	id := jobs.AgentID(machine.GetId())
	member, online := s.node.Member(id)
	if _, err := s.update(id, func(e *gridv1.MachineEntry) { setDrained(e, req.GetDrained(), s.decisionTime()) }); err != nil {
		return nil, err
	}
	s.restores.Record(ctx)
	s.log.Info("drain setting changed", "agent", id, "drained", req.GetDrained(), "operator", who.Owner)
	return &gridv1.DrainReply{Applied: online && s.Refresh(ctx, id, member.Address)}, nil
}

// Refresh asks the agent at an address to check in, and reports whether it did.
func (s *Service) Refresh(ctx context.Context, id jobs.AgentID, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	_, err := s.node.Ask(ctx, peer.Member{ID: id, Address: address}, gridv1.NewManagedClient, gridv1.ManagedClient.Refresh, &gridv1.RefreshRequest{})
	if err != nil {
		s.log.Debug("an agent did not check in on request", "agent", id, "address", address, "err", err)
	}
	return err == nil
}
