package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// enrolTimeout bounds one pass over the coordinator's addresses. Each address gets its share, but at least minAddressTimeout.
	enrolTimeout      = 30 * time.Second
	minAddressTimeout = 2 * time.Second
	// busyTimeout is how long enrolment is retried while the coordinator is busy.
	busyTimeout = 2 * time.Minute
)

// Enrol turns a token into an identity and what belongs to it, and saves both in the folder. The
// key is made there and never leaves it. A role other than want is refused before the token is used up.
// An agent passes its machine's details for the inventory; they may be nil.
func Enrol(ctx context.Context, dir *os.Root, text string, details *gridv1.MachineDetails, want ...peer.Role) (*identity.Identity, Grid, error) {
	token, err := identity.ParseToken(text)
	if err != nil {
		return nil, Grid{}, err
	}
	if err := checkRole(token.Role, want); err != nil {
		return nil, Grid{}, err
	}
	if _, err := identity.Load(dir); err == nil {
		return nil, Grid{}, jobs.WithHint(jobs.Errorf(jobs.Exists, "%s has joined a grid already", dir.Name()),
			"remove that folder or name another to join again")
	}
	key, made, err := identity.EnsureKey(dir)
	if err != nil {
		return nil, Grid{}, err
	}
	id, reply, err := enrol(ctx, token, &gridv1.EnrolRequest{Token: text, Details: details}, key)
	if err != nil {
		if made && refused(err) {
			err = errors.Join(err, identity.RemoveKey(dir))
		}
		return nil, Grid{}, err
	}
	grid := Grid{GossipKeys: reply.GetGossipKeys(), Voucher: reply.GetVoucher(), Coordinators: token.Addresses}
	grid.PacketKey = packetKeyFromProto(reply.GetPacketKey())
	return id, grid, errors.Join(SaveGrid(dir, grid), SavePeers(dir, reply.GetPeers()), id.Save(dir))
}

// refused reports whether an error is a no, and not one that leaves open what the coordinator did.
func refused(err error) bool {
	switch jobs.KindOf(err) {
	case jobs.Denied, jobs.Exists, jobs.Expired, jobs.Invalid, jobs.Exhausted:
		return true
	default:
		return errors.Is(err, identity.ErrOtherGrid)
	}
}

// enrol shows a token to the coordinator and returns what it gave.
func enrol(ctx context.Context, token identity.Token, req *gridv1.EnrolRequest, key ed25519.PrivateKey) (*identity.Identity, *gridv1.EnrolReply, error) {
	csr, err := identity.Request(key)
	if err != nil {
		return nil, nil, err
	}
	req.Csr = csr
	reply, err := enrolWithRetries(ctx, token, req)
	if err != nil {
		return nil, nil, err
	}
	if jobs.DigestOf(reply.GetRoot()) != token.Root {
		return nil, nil, jobs.Errorf(jobs.Corrupt, "the coordinator's root certificate is not the token's")
	}
	id, err := identity.New(key, reply.GetChain().GetCertificates(), reply.GetRoot())
	return id, reply, err
}

// enrolWithRetries sends the request, and retries while the coordinator drops connections: it serves only a few machines
// without a certificate at a time.
func enrolWithRetries(ctx context.Context, token identity.Token, req *gridv1.EnrolRequest) (reply *gridv1.EnrolReply, err error) {
	err = rpc.RetryBusy(ctx, busyTimeout, func() (err error) {
		dialer := rpc.NewDialer(rpc.DialOptions{Pin: token.Root})
		defer dialer.Close()
		reply, err = firstAnswer(ctx, dialer, token.Addresses, func(ctx context.Context, c gridv1.CoordinatorClient) (*gridv1.EnrolReply, error) {
			return c.Enrol(ctx, req)
		})
		return err
	})
	return reply, err
}

// CheckCoordinator makes a TLS handshake with the coordinator of the grid whose root certificate has the given digest.
// The error is an identity.ErrClock if the two machines disagree about the date.
func CheckCoordinator(ctx context.Context, root jobs.Digest, address string) error {
	dialer := rpc.NewDialer(rpc.DialOptions{Pin: root})
	defer dialer.Close()
	conn, err := dialer.Stream(ctx, address, jobs.KeyID{})
	if err == nil {
		_ = conn.Close() // the coordinator may have closed it first
	}
	return err
}

func checkRole(role peer.Role, want []peer.Role) error {
	if slices.Contains(want, role) {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "this token is for the role %s, expected %s", role, want[0]),
		"agents join with `gridagent join`, people with `gridctl login`; ask the operator for a token of the right role")
}

// firstAnswer calls the coordinator at the first address that answers.
func firstAnswer[Reply any](
	ctx context.Context, d *rpc.Dialer, addresses []string,
	call func(context.Context, gridv1.CoordinatorClient) (*Reply, error),
) (*Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, enrolTimeout)
	defer cancel()
	err := jobs.Errorf(jobs.Unavailable, "no address of a coordinator is known")
	deadline, _ := ctx.Deadline()
	for i, address := range addresses {
		conn, failure := d.Conn(address, jobs.KeyID{})
		if failure != nil {
			return nil, failure
		}
		attempt, cancel := context.WithTimeout(ctx, max(minAddressTimeout, time.Until(deadline)/time.Duration(len(addresses)-i)))
		reply, failure := call(attempt, gridv1.NewCoordinatorClient(conn))
		cancel()
		kind := jobs.KindOf(failure)
		if kind != jobs.Unavailable && kind != jobs.Unsupported || errors.Is(failure, identity.ErrClock) { // an agent may be there now
			return reply, failure
		}
		// Report the first address, unless a server responded at a later one.
		if i == 0 || errors.Is(failure, rpc.ErrDropped) || jobs.HintOf(failure) != "" && !errors.Is(err, rpc.ErrDropped) {
			err = failure
		}
	}
	if jobs.HintOf(err) != "" {
		return nil, err
	}
	return nil, jobs.WithHint(err, "is the coordinator running, and is its port open from here?")
}

// Renew asks the coordinator for a new certificate for the same key.
func Renew(ctx context.Context, d *rpc.Dialer, old *identity.Identity, addresses []string) (*identity.Identity, []byte, error) {
	csr, err := identity.Request(old.Key)
	if err != nil {
		return nil, nil, err
	}
	reply, err := firstAnswer(ctx, d, addresses, func(ctx context.Context, c gridv1.CoordinatorClient) (*gridv1.EnrolReply, error) {
		return c.Renew(ctx, &gridv1.RenewRequest{Csr: csr})
	})
	if err != nil {
		return nil, nil, err
	}
	id, err := identity.New(old.Key, reply.GetChain().GetCertificates(), old.Root)
	return id, reply.GetVoucher(), err
}
