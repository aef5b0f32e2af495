package node

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

const revokedFile = "revoked.pb"

// tellTimeout bounds a call that tells one peer who was revoked.
const tellTimeout = 2 * time.Second

// revocations is the list of revoked keys that counts here.
type revocations struct {
	list atomic.Pointer[identity.Revocations]
	turn sync.Mutex // held from looking at the list to replacing it
}

// LoadRevocations reads the list of a state folder; there is none where nobody was revoked.
func LoadRevocations(dir fs.FS, root []byte) (identity.Revocations, error) {
	data, err := fs.ReadFile(dir, revokedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return identity.Revocations{}, nil
	}
	var p gridv1.RevocationList
	if err == nil {
		err = proto.Unmarshal(data, &p)
	}
	if err == nil && len(p.GetRevocations()) == 0 {
		err = errors.New("it is empty") // the file is written only when a key is revoked
	}
	var list identity.Revocations
	if err == nil {
		list, err = identity.StoredRevocations(&p, root)
	}
	if err != nil {
		return list, jobs.WithHint(jobs.Errorf(jobs.Corrupt, "read %s: %w", revokedFile, err),
			"replace it with the same file of another machine of this grid; if you remove it, revoked keys are accepted here until a peer is reached")
	}
	return list, nil
}

// SaveRevocations writes a list, which must not be empty, into a state folder or a login.
func SaveRevocations(dir *os.Root, list identity.Revocations) error {
	data, err := proto.Marshal(list.ToProto())
	if err != nil {
		return err
	}
	return durable.WriteFile(dir, revokedFile, data, 0o600)
}

// Revocations returns the keys that are revoked as far as this peer knows.
func (n *Node) Revocations() identity.Revocations { return *n.revoked.list.Load() }

// checkRevoked returns why this peer does not speak with somebody: their key was revoked, or its own. The commands on
// this machine, which call with its own, are heard.
func (n *Node) checkRevoked(id jobs.KeyID) error {
	if id == n.ID() {
		return nil
	}
	list := n.Revocations()
	if err := list.Check(n.ID()); err != nil {
		return err
	}
	return list.Check(id)
}

// Revoke takes keys out of the grid, and returns how many others that are here know by now. Only a coordinator can.
func (n *Node) Revoke(ctx context.Context, keys []identity.Revocation) (told, of int, err error) {
	list, err := n.o.Revoke(slices.Concat(n.Revocations().All(), keys))
	if err != nil {
		return 0, 0, err
	}
	// Who is revoked hears it now or never, and may tell the people there.
	n.tell(ctx, list, func(m peer.Member) bool { return list.Voids(m.ID) })
	err = n.learnRevoked(list.ToProto())
	told, of = n.tell(ctx, n.Revocations(), func(m peer.Member) bool { return !list.Has(m.ID) })
	return told, of, err
}

// tell gives a list to members, and returns how many of them have it.
func (n *Node) tell(ctx context.Context, list identity.Revocations, to func(peer.Member) bool) (told, of int) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	members := slices.DeleteFunc(slices.Clone(n.others()), func(m peer.Member) bool { return !to(m) })
	var count atomic.Int64
	await.Each(len(members), maxVisits, func(i int) {
		ctx, cancel := context.WithTimeout(ctx, tellTimeout)
		defer cancel()
		_, err := n.Ask(ctx, members[i], gridv1.NewMembersClient, gridv1.MembersClient.Revoked, list.ToProto())
		if err != nil {
			n.log.Info("cannot send the revocation list; the peer gets it at its next sync", "peer", members[i].ID, "err", err)
			return
		}
		count.Add(1)
	})
	return int(count.Load()), len(members)
}

// Revoked takes the caller's list, if it has more, and returns the one that counts here then.
func (s *members) Revoked(ctx context.Context, req *gridv1.RevocationList) (*gridv1.RevocationList, error) {
	if _, err := rpc.Allow(ctx, gridv1.Members_Revoked_FullMethodName); err != nil {
		return nil, err
	}
	// A caller that was off for long may have a list of an expired issuer, and needs the current one.
	if err := s.node.learnRevoked(req); err != nil && !errors.Is(err, errApart) && jobs.KindOf(err) != jobs.Expired {
		return nil, err
	}
	return s.node.Revocations().ToProto(), nil
}

// compareRevoked makes this peer and another agree on who is revoked, given the digest of the other's list.
func (n *Node) compareRevoked(ctx context.Context, with grpc.ClientConnInterface, theirs []byte) error {
	own := n.Revocations().Digest()
	if len(theirs) == 0 || bytes.Equal(theirs, own[:]) { // versions before this one have no list
		return nil
	}
	err := n.tradeRevoked(ctx, with)
	if !errors.Is(err, errApart) {
		return err
	}
	for _, m := range n.others() {
		if m.Role != peer.Coordinator {
			continue
		}
		if with, err = n.Dialer.Conn(m.Address, m.ID); err == nil {
			err = n.tradeRevoked(ctx, with)
		}
	}
	return err
}

func (n *Node) tradeRevoked(ctx context.Context, with grpc.ClientConnInterface) error {
	reply, err := gridv1.NewMembersClient(with).Revoked(ctx, n.Revocations().ToProto())
	if err != nil {
		return err
	}
	return n.learnRevoked(reply)
}

// errApart says that of two lists each has what the other lacks: a coordinator lost its disk, and revoked somebody
// before it heard of the older list. It makes one of both as soon as it does; until then each peer keeps its own.
var errApart = errors.New("two lists of revoked keys wait for the coordinator to make them one")

// learnRevoked takes a list that has more than the one here.
func (n *Node) learnRevoked(p *gridv1.RevocationList) error {
	list, err := identity.RevocationsFromProto(p, n.Identity().Root)
	if err != nil {
		return err
	}
	n.revoked.turn.Lock()
	defer n.revoked.turn.Unlock()
	own := n.Revocations()
	if own.Covers(list) {
		return nil
	}
	if !list.Covers(own) {
		if n.o.Revoke == nil {
			return errApart
		}
		if list, err = n.o.Revoke(slices.Concat(own.All(), list.All())); err != nil {
			return err
		}
	}
	if list, err = n.withCurrentIssuer(list); err != nil {
		return err
	}
	return n.keepRevoked(list)
}

// withCurrentIssuer makes a coordinator sign a list of an earlier issuing key again, because peers refuse it once that key has
// expired. Other peers return the list as it is.
func (n *Node) withCurrentIssuer(list identity.Revocations) (identity.Revocations, error) {
	all := list.All()
	if n.o.Revoke == nil || len(all) == 0 || !list.IssuerEnds().Before(n.Identity().Caller().IssuerEnds) {
		return list, nil
	}
	if len(all) < identity.MaxRevoked {
		all = append(slices.Clone(all), identity.Filler(n.Identity().Issuer()))
	}
	return n.o.Revoke(all)
}

// keepRevoked makes a list count; the caller has the turn. It does so where it cannot be written, too: after a restart
// others have it.
func (n *Node) keepRevoked(list identity.Revocations) error {
	n.log.Info("keys were revoked", "all", len(list.All()))
	n.revoked.list.Store(&list)
	n.Store.Revoke(list)
	n.gossip.Load().Expel()
	n.heedRevoked()
	if err := n.rotatePacketKey(); err != nil {
		return err
	}
	if n.hooks.OnRevoked != nil {
		n.hooks.OnRevoked()
	}
	return n.disk.Do(func() error { return SaveRevocations(n.dir, list) })
}

// heedRevoked tells the people at this machine where it is itself that was revoked.
func (n *Node) heedRevoked() {
	if err := n.Revocations().Check(n.ID()); err != nil {
		n.log.Error("this machine is not in the grid any more", "err", err, "hint", jobs.HintOf(err))
		n.DrainPublicly("revoked", err.Error())
	}
}
