// Package connection is one user's connection to a grid: the login and its renewal, the members of the pool, the revoked keys, and
// calls to peers and to the coordinator. It keeps no jobs and no files.
package connection

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/relay"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
)

// renewAgain is the minimum time between attempts to renew a certificate.
const renewAgain = 10 * time.Minute

// Options configure a Conn.
type Options struct {
	// Login is the folder with the user's key, certificate, known peers and the revoked keys.
	Login string
	// Dial opens connections to peers; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// OnRelay, if set, is called once when an agent can be reached only through the coordinator.
	OnRelay func()
	// OnBusy, if set, receives one message when a busy peer causes a noticeable wait.
	OnBusy func(text string)
}

// Conn is one user's connection to a grid. Its methods, except Close, may be called concurrently.
type Conn struct {
	// Transfers moves blobs, and knows which peers are silent. It can store a blob only after StoreBlobsIn.
	Transfers *blobs.Client
	// OnRevoked, if set before the first call, receives each newer list of revoked keys.
	OnRevoked func(identity.Revocations)

	options    Options
	config     *os.Root // the login folder
	id         atomic.Pointer[identity.Identity]
	pool       atomic.Pointer[poolView]
	dialer     *rpc.Dialer
	node       *node.Node // the peer that owns the dialer and knows the pool; nil for a login
	revoked    revocations
	busyNotice sync.Once

	refreshing chan struct{} // a lock that a caller can stop waiting for; guards everything below
	known      node.Grid
	renewed    time.Time // last attempt to renew the certificate
}

// poolView is one peer's list of the pool's members. It is replaced, never modified.
type poolView struct {
	members     []peer.Member
	source      string // address of that peer
	seen        time.Time
	dataOffline bool // absent PCs keep data of jobs
}

// NoLoginError means that Options.Login holds no login.
type NoLoginError struct{ Cause error }

func (e *NoLoginError) Error() string { return "not logged in to a grid: " + e.Cause.Error() }
func (e *NoLoginError) Unwrap() error { return e.Cause }

// New loads a login without contacting any peer. The pool is empty until Connect or RefreshPool is called.
func New(o Options) (*Conn, error) {
	c := &Conn{options: o, refreshing: make(chan struct{}, 1)}
	c.pool.Store(&poolView{})
	if err := c.loadLogin(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	routes := &relay.Dialer{Direct: o.Dial, Via: c.relayFor, OnRelay: o.OnRelay}
	c.dialer = rpc.NewDialer(rpc.DialOptions{
		Identity: c.Identity, Root: c.Identity().Root, Dial: routes.Dial, Revoked: c.revoked.check, SharedIdentity: true,
		AllowsManyConnections: func() bool { return !routes.HasRelayed() },
	})
	c.StoreBlobsIn(nil)
	return c, nil
}

// ForNode uses the identity and connections of a running peer. It has no login, so it cannot submit or publish. The coordinator may
// read every job: the caller must check on whose behalf it does so.
func ForNode(n *node.Node) *Conn {
	c := &Conn{dialer: n.Dialer, node: n, Transfers: blobs.NewClient(n.Blobs, n.Dialer, n.Identity().Key)}
	c.id.Store(n.Identity())
	c.usePoolOfNode()
	return c
}

// StoreBlobsIn gives Transfers a store, unless it uses that of a running peer. Call it before any call.
func (c *Conn) StoreBlobsIn(store blobs.Store) {
	if c.node == nil {
		c.Transfers = blobs.NewClient(store, c.dialer, c.Identity().Key)
	}
}

// Enrol redeems a submitter's or operator's token, and stores the new key and certificate in a folder.
func Enrol(ctx context.Context, folder, token string) (*identity.Identity, error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.OpenRoot(folder)
	if err != nil {
		return nil, err
	}
	id, _, err := node.Enrol(ctx, dir, token, nil, peer.Submitter, peer.Operator)
	return id, errors.Join(err, dir.Close())
}

// Connect renews the login's certificate if that is due, and finds a peer that answers.
func (c *Conn) Connect(ctx context.Context) error {
	err := c.renewExpired(ctx)
	if err == nil {
		err = c.findPeers(ctx)
	}
	if err == nil {
		c.renewIfDue(ctx)
	}
	return err
}

// RefreshPool updates the certificate and the list of members. A long-lived client calls it periodically.
func (c *Conn) RefreshPool(ctx context.Context) error { return c.RefreshPoolAfter(ctx, 0) }

// RefreshPoolAfter replaces the list of members, unless it is younger than maxAge.
func (c *Conn) RefreshPoolAfter(ctx context.Context, maxAge time.Duration) error {
	if c.node != nil {
		c.usePoolOfNode()
		return nil
	}
	select {
	case c.refreshing <- struct{}{}:
		defer func() { <-c.refreshing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if time.Since(c.pool.Load().seen).Abs() < maxAge {
		return nil
	}
	if err := c.renewExpired(ctx); err != nil {
		return err
	}
	c.renewIfDue(ctx)
	return c.findPeers(ctx)
}

// Identity returns the user's key and current certificate.
func (c *Conn) Identity() *identity.Identity { return c.id.Load() }

// ID returns the user's key ID.
func (c *Conn) ID() jobs.KeyID { return c.Identity().ID() }

// Members returns the pool as last seen. The caller must not modify it.
func (c *Conn) Members() []peer.Member { return c.pool.Load().members }

// PoolSeen returns when Members was last replaced.
func (c *Conn) PoolSeen() time.Time { return c.pool.Load().seen }

// DataOffline reports whether absent PCs keep data of any job.
func (c *Conn) DataOffline() bool { return c.pool.Load().dataOffline }

// MembersSource returns the address of the peer that supplied Members.
func (c *Conn) MembersSource() string { return c.pool.Load().source }

func (c *Conn) loadLogin() (err error) {
	if c.config, err = os.OpenRoot(c.options.Login); err != nil {
		return &NoLoginError{err}
	}
	id, err := identity.Load(c.config)
	if jobs.KindOf(err) == jobs.NotFound {
		return &NoLoginError{err}
	}
	if err != nil {
		return err
	}
	c.id.Store(id)
	c.loadRevocations()
	c.known, err = node.LoadGrid(c.config)
	return err
}

// relayFor returns the connection to the coordinator if it is in the pool and address is an agent's.
func (c *Conn) relayFor(address string) grpc.ClientConnInterface {
	via, err := c.CoordinatorMember()
	isTarget := func(m peer.Member) bool { return m.Role == peer.Agent && m.Address == address }
	if err != nil || via.Address == address || !slices.ContainsFunc(c.Members(), isTarget) {
		return nil
	}
	conn, err := c.dialer.Conn(via.Address, via.ID)
	if err != nil {
		return nil // The client is closed.
	}
	return conn
}

// renewExpired renews a certificate that has expired, for example during a long holiday, or that has not begun because a clock
// was ahead when it was made. Only the coordinator accepts one.
func (c *Conn) renewExpired(ctx context.Context) error {
	old := c.Identity().Caller()
	if old.ValidAt(time.Now()) {
		return nil
	}
	var id *identity.Identity
	err := c.RetryBusy(ctx, peer.Coordinator, BusyTimeout, func() (err error) {
		id, _, err = node.Renew(ctx, c.dialer, c.Identity(), c.known.Coordinators)
		return err
	})
	if IsBusy(err) {
		return fmt.Errorf("renew the certificate of this login: %w", err)
	}
	if err == nil {
		err = id.Save(c.config)
	}
	if errors.Is(err, identity.ErrClock) || jobs.KindOf(err) == jobs.Denied {
		return c.explainRefusal(err)
	}
	if err != nil {
		problem := "ended at " + wording.Minute(old.NotAfter)
		if time.Now().Before(old.NotBefore) {
			problem = "is not valid before " + wording.Minute(old.NotBefore)
		}
		return jobs.WithHint(fmt.Errorf("the certificate of this login %s, and cannot be renewed now: %w", problem, err),
			"the coordinator renews it when it runs; submitted jobs keep running meanwhile")
	}
	c.id.Store(id)
	c.dialer.Reconnect() // Peers refuse calls on connections that were made with the old certificate.
	return nil
}

// renewIfDue requests a new certificate when half of the current one's lifetime has passed. If the coordinator is
// unavailable or its clock is ahead, the current one stays in use.
func (c *Conn) renewIfDue(ctx context.Context) {
	if time.Now().Before(c.Identity().RenewAt()) || time.Since(c.renewed) < renewAgain {
		return
	}
	c.renewed = time.Now()
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	if id, _, err := node.Renew(ctx, c.dialer, c.Identity(), c.known.Coordinators); err == nil && id.CheckClock(time.Now()) == nil {
		c.id.Store(id)
		_ = id.Save(c.config) // If the disk is full, the next client renews the old certificate again.
	}
}

// RefreshEvery is how often a progress.Follower refreshes the pool, because stewards come and go, and how often it reads the records of a
// job whose stewards disagree.
const RefreshEvery = 10 * time.Second

// usePoolOfNode copies the node's view of the pool. A catalog asks the first members, so the node itself comes first: agents may
// not have the newest jobs yet.
func (c *Conn) usePoolOfNode() {
	members := slices.Clone(c.node.Members())
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == c.node.ID() }); i > 0 {
		members[0], members[i] = members[i], members[0]
	}
	c.pool.Store(&poolView{members: members, seen: time.Now(), dataOffline: c.node.Notices.DataOffline()})
}

// Close closes all connections, except those of a running peer.
func (c *Conn) Close() error {
	if c.config == nil {
		return nil
	}
	if c.dialer != nil {
		c.dialer.Close()
	}
	return c.config.Close()
}
