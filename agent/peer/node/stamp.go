package node

import (
	"bytes"
	"context"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// MaxStamp bounds a coordinator's stamp, in bytes.
const MaxStamp = 256 << 10

// keepStamp stores a coordinator's stamp if it is later than the one here, and returns the one that was here before.
func (n *Node) keepStamp(stamp []byte) (previous []byte, err error) {
	if len(stamp) > MaxStamp {
		return n.Grid().Stamp, jobs.Errorf(jobs.Invalid, "a stamp of %d bytes, at most %d", len(stamp), MaxStamp)
	}
	later := false
	n.changeGrid(func(g *Grid) {
		previous = g.Stamp
		if later = bytes.Compare(stamp, previous) > 0; later {
			g.Stamp = stamp
		}
	})
	if later {
		err = n.disk.Do(n.saveSelf)
	}
	return previous, err
}

// Witness answers Managed.Witness for an agent. It cannot fail, because the coordinator must see the previous stamp.
func (n *Node) Witness(req *gridv1.WitnessRequest) *gridv1.WitnessReply {
	previous, err := n.keepStamp(req.GetStamp())
	if err != nil {
		n.log.Warn("cannot save the coordinator's stamp", "err", err)
	}
	revoked := n.Revocations().Digest()
	return &gridv1.WitnessReply{Stamp: previous, Revoked: revoked[:]}
}

// ExchangeStamp gives an agent this coordinator's stamp, syncs the revocations with it, and returns the stamp that it had.
func (n *Node) ExchangeStamp(ctx context.Context, with peer.Member, stamp []byte) ([]byte, error) {
	conn, err := n.Dialer.Conn(with.Address, with.ID)
	if err != nil {
		return nil, err
	}
	reply, err := gridv1.NewManagedClient(conn).Witness(ctx, &gridv1.WitnessRequest{Stamp: stamp})
	if err != nil {
		return nil, err
	}
	if err := n.compareRevoked(ctx, conn, reply.GetRevoked()); err != nil {
		n.log.Info("cannot sync the revocation list", "peer", with.ID, "err", err)
	}
	return reply.GetStamp(), nil
}
