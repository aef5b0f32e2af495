package blobs

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
)

// Dialer gives connections to peers, as rpc.Dialer does: good only for the peer whose key ID was expected, and
// with errors of package jobs.
type Dialer interface {
	Conn(addr string, expect jobs.KeyID) (grpc.ClientConnInterface, error)
}

// Client moves blobs between the local store and peers. All methods may be called at the same time.
type Client struct {
	// Throttle bounds how fast blobs travel; set before the first call, or nil.
	Throttle *Throttle
	// Introduce, if set before the first call, sends a job's manifest to a peer that has refused a blob because it does not know
	// the job. In a large pool, most holders learn of a job later than the few agents that run it.
	Introduce func(ctx context.Context, to grpc.ClientConnInterface, job jobs.JobID) error
	// Address, if set before the first call, returns this peer's address. Transfers then stay within its subnet if they can.
	Address func() string
	// Members, if set before the first call together with Address, returns a new list of the pool's members. This agent then
	// shares its downloads with the others in its subnet.
	Members func() []peer.Member
	// Health records the peers that were silent or failed. Other callers of the same peers share it.
	Health peer.Health

	store  Store
	dialer Dialer
	key    ed25519.PrivateKey
	self   jobs.AgentID

	fetches   *gate[jobs.Digest] // one fetch of a blob at a time
	peers     *gate[queueKey]    // a few transfers of each kind a peer at a time
	transfers atomic.Int64       // that move bytes through the throttle
	downloads sync.Map           // from the digest of a running Fetch to its *meter
	tracked   sync.Map           // the arrivalKey of each running Fetch that other agents may wait for
	tracker   tracker
	links     links

	background background
}

// NewClient returns a client. The key signs receipts for the local store and says which member is this one.
func NewClient(store Store, dialer Dialer, key ed25519.PrivateKey) *Client {
	return &Client{
		store: store, dialer: dialer, key: key,
		self:       identity.KeyIDOf(key.Public().(ed25519.PublicKey)), // an ed25519.PrivateKey has no other
		fetches:    newGate[jobs.Digest](1),
		peers:      newGate[queueKey](maxPeerTransfers),
		background: background{closing: make(chan struct{})},
	}
}

// The kinds of transfers queue separately for each peer, so that uploads to a slow one do not hold up a download from it.
const (
	gets = iota
	puts
	forwardedPuts
)

type queueKey struct {
	peer jobs.AgentID
	kind int
}

// enter waits until a transfer may begin. With a low limit, only as many begin as can each make progress.
func (c *Client) enter(ctx context.Context, m peer.Member, kind int) (leave func(), err error) {
	leavePeer, err := c.peers.enter(ctx, queueKey{m.ID, kind})
	if err != nil || kind == forwardedPuts {
		return leavePeer, err
	}
	for c.transfers.Add(1) > c.Throttle.ownPlaces() {
		c.transfers.Add(-1)
		report(ctx, waiting)
		if !await.Sleep(ctx, retryPause(0)) {
			leavePeer()
			return nil, context.Cause(ctx)
		}
	}
	return func() { c.transfers.Add(-1); leavePeer() }, nil
}

// Close ends the transfers that continue in the background, and waits for them. Call it before closing the store.
func (c *Client) Close() { c.background.stop() }

// isInSubnet reports whether a member is known to be in this peer's subnet.
func (c *Client) isInSubnet(m peer.Member) bool {
	return c.Address != nil && peer.SameSubnet(peer.Member{Address: c.Address()}, m)
}

// Fetch brings the blob into the local store as the claim says, unless it is there, from the first of the members that gives the
// right bytes. If that one fails or is slow, the download resumes at the next. The error is of kind NotFound if none of them has
// the blob, of kind Unavailable if one of them might have it, and otherwise the local store's.
func (c *Client) Fetch(ctx context.Context, claim Claim, b jobs.Blob, from []peer.Member) error {
	leave, err := c.fetches.enter(ctx, b.Digest)
	if err != nil {
		return err
	}
	defer leave()
	err = c.store.Keep(claim, b)
	if jobs.KindOf(err) != jobs.NotFound {
		return err
	}
	w := wanted{job: claim.Job, blob: b, meter: new(meter), take: func(r io.Reader) error { return c.store.Put(claim, b, r) }}
	c.downloads.Store(b.Digest, w.meter)
	defer c.downloads.Delete(b.Digest)
	if w.mustAnnounce = c.isWorthTracking(claim, b); w.mustAnnounce {
		c.tracked.Store(arrivalKey{claim.Job, b.Digest}, nil)
		defer c.tracked.Delete(arrivalKey{claim.Job, b.Digest})
	}
	return c.read(ctx, w, from)
}

// FetchTo is Fetch without storing the blob. For each attempt it calls restart for an empty destination; after a nil error,
// the last destination has the verified bytes.
func (c *Client) FetchTo(ctx context.Context, job jobs.JobID, b jobs.Blob, from []peer.Member, restart func() (io.Writer, error)) error {
	if err := checkName(job, b); err != nil {
		return err
	}
	take := func(r io.Reader) error {
		w, err := restart()
		if err != nil {
			return err
		}
		return copyVerified(w, b, r)
	}
	if r, _, err := c.store.Open(b.Digest); err == nil && errors.Join(take(r), r.Close()) == nil {
		return nil
	}
	return c.read(ctx, wanted{job: job, blob: b, take: take}, from)
}

// Pass has one more member keep a blob as the claim says, and returns its receipt. Where the blob is not here it comes
// from one of the others, and nothing is stored here, where there may be no room: the error is then as that of Fetch,
// with the one more in place of the local store. Of a checkpoint keep names the other parts.
func (c *Client) Pass(ctx context.Context, claim Claim, b jobs.Blob, from []peer.Member, to peer.Member, keep ...jobs.Digest) (record.Envelope, error) {
	h := header{claim: claim, blob: b, keep: keep}
	if c.store.Vouches(claim.Job, b.Digest) {
		return c.giveTo(ctx, h, to)
	}
	conn, err := c.dialer.Conn(to.Address, to.ID)
	if err != nil {
		return record.Envelope{}, err
	}
	var receipt record.Envelope
	err = c.read(ctx, wanted{job: claim.Job, blob: b, take: func(r io.Reader) (err error) {
		sent := sha256.New()
		receipt, err = c.send(ctx, Peer{conn, to.ID}, h, io.TeeReader(r, sent))
		if jobs.KindOf(err) == jobs.Corrupt && jobs.Digest(sent.Sum(nil)) == b.Digest { // no strike for who gave them
			err = jobs.Errorf(jobs.Unavailable, "%s refuses the right bytes: %w", to.ID.Short(), err)
		}
		return err
	}}, from)
	return receipt, err
}
