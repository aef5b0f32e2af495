package node

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/gossip"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// Coordinator returns the coordinator, if it is in the pool.
func (n *Node) Coordinator() (peer.Member, bool) {
	return lists.Find(n.Members(), func(m peer.Member) bool { return m.Role == peer.Coordinator })
}

// SendCheckIn adds the node's own fields to a request and sends it to the coordinator. It applies and saves the settings in the reply,
// and returns that reply even with an error. Calls must not overlap. If the agent has left and its key is still valid, the error is
// ErrNotRevoked.
func (n *Node) SendCheckIn(ctx context.Context, req *gridv1.CheckInRequest) (*gridv1.CheckInReply, error) {
	coordinator, ok := n.Coordinator()
	if !ok {
		return nil, jobs.Errorf(jobs.Unavailable, "the coordinator is not in the pool")
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	dialer := n.newDialer()
	defer dialer.Close() // an idle connection from every agent would cost the coordinator memory
	conn, err := dialer.Conn(coordinator.Address, coordinator.ID)
	if err != nil {
		return nil, err
	}
	req.Address, req.Instance, req.Drained, req.Stamp = n.Address(), n.instance, n.Grid().Drained, n.Grid().Stamp
	if n.o.PoolAwake != nil {
		req.PoolAwakeUs, req.AcknowledgedAwakeUs = uint64(n.o.PoolAwake().Microseconds()), n.awakeAcked.Load()
	}
	acknowledgeDisturbances := func() {}
	if n.o.Disturbances != nil {
		req.Disturbances, acknowledgeDisturbances = n.o.Disturbances()
	}
	reply, err := gridv1.NewInventoryClient(conn).CheckIn(ctx, req)
	if err != nil {
		return nil, err
	}
	n.awakeAcked.Store(req.GetPoolAwakeUs())
	acknowledgeDisturbances()
	switch {
	case req.GetLeft() && reply.GetKeyRevoked():
		return reply, nil
	case req.GetLeft():
		return reply, ErrNotRevoked
	}
	_, err = n.keepStamp(reply.GetStamp())
	return reply, errors.Join(err, n.applySettings(reply))
}

func (n *Node) applySettings(reply *gridv1.CheckInReply) error {
	if err := n.gossip.Load().Rotate(packetKeyFromProto(reply.GetPacketKey())); err != nil {
		return err
	}
	n.clones.Store(new(reply.GetClones()))
	before := n.Grid()
	n.changeGrid(func(g *Grid) {
		g.Drained, g.PacketKey = reply.GetDrained(), n.gossip.Load().PacketKey()
		if name := reply.GetCoordinatorName(); name != "" && !slices.Contains(g.Coordinators, name) {
			g.Coordinators = trimCoordinators(slices.Concat(g.Coordinators, []string{name}))
		}
	})
	if reflect.DeepEqual(before, n.Grid()) {
		return nil
	}
	n.log.Info("received new settings from the coordinator", "drained", reply.GetDrained(), "gossip_key_epoch", n.Grid().PacketKey.Epoch)
	n.applyDrained()
	return n.disk.Do(n.saveSelf)
}

// trimCoordinators keeps the first IP addresses and the last DNS names, which are the newest of each.
func trimCoordinators(addresses []string) []string {
	ips := slices.DeleteFunc(slices.Clone(addresses), isName)
	names := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return !isName(a) })
	return slices.Concat(ips[:min(len(ips), maxCoordinators)], names[max(0, len(names)-maxCoordinators):])
}

// isName reports whether the host of a host:port is a DNS name.
func isName(address string) bool {
	_, err := netip.ParseAddrPort(address)
	return err != nil
}

// cloneNames lists the machines that run with this peer's key, if there are several. Without the coordinator, only the one
// that started first notices: gossip shows the other in its place.
func (n *Node) cloneNames() []string {
	if names := n.clones.Load(); names != nil && len(*names) > 0 {
		return *names
	}
	if m, ok := n.Member(n.ID()); ok && m.Address != n.Address() {
		return []string{n.Address(), m.Address}
	}
	return nil
}

func packetKeyFromProto(p *gridv1.PacketKey) gossip.PacketKey {
	return gossip.PacketKey{Epoch: p.GetEpoch(), Secret: p.GetSecret()}
}

// PacketKeyFor returns the gossip packet key for an agent, unless the agent is revoked.
func (n *Node) PacketKeyFor(agent jobs.AgentID) (*gridv1.PacketKey, error) {
	key := n.gossip.Load().PacketKey() // read first: the list below is then at least as new as the key
	if err := n.Revocations().Check(agent); err != nil {
		return nil, err
	}
	return &gridv1.PacketKey{Epoch: key.Epoch, Secret: key.Secret}, nil
}

// PacketKeyOutdated reports whether a key was revoked after this peer's gossip packet key was made.
func (n *Node) PacketKeyOutdated() bool {
	return int(n.gossip.Load().PacketKey().Epoch) < len(n.Revocations().All())
}

// rotatePacketKey makes a coordinator use the packet key of the current revocations. Agents get it when they check in.
func (n *Node) rotatePacketKey() error {
	if n.Identity().Caller().Role != peer.Coordinator {
		return nil
	}
	list := n.Revocations()
	secret, err := identity.PacketKey(n.Identity().Key, list)
	if err != nil {
		return err
	}
	return n.gossip.Load().Rotate(gossip.PacketKey{Epoch: uint32(len(list.All())), Secret: secret})
}
