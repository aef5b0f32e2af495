package gridclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/coordinator/internal/relay"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/tempdir"
)

// renewAgain is the minimum time between attempts to renew a certificate.
const renewAgain = 10 * time.Minute

// Options configure a Client.
type Options struct {
	// Login is the folder with the user's key, certificate, known peers and the revoked keys.
	Login string
	// Dial opens connections to peers; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// OnRelay, if set, is called once when an agent can be reached only through the coordinator.
	OnRelay func()
	// OnSleepers, if set, receives a message when a job's data is on PCs that are asleep or off.
	OnSleepers func(text string)
	// OnBusy, if set, receives one message when a busy peer causes a noticeable wait.
	OnBusy func(text string)
}

// Client is one user's connection to a grid. Its methods, except Close, may be called concurrently.
type Client struct {
	// Store and Blobs are temporary copies of the records and blobs that were fetched. Close deletes them.
	Store *records.Store
	Blobs *blobs.Dir
	// Uploads counts the files of submitted jobs, and Downloads the packs of results.
	Uploads, Downloads Meter

	options    Options
	config     *os.Root     // the login folder
	temp       *tempdir.Dir // folder of Store and Blobs
	id         atomic.Pointer[identity.Identity]
	pool       atomic.Pointer[poolView]
	dialer     *rpc.Dialer
	node       *node.Node // the peer that owns the dialer and knows the pool; nil for a login
	transfers  *blobs.Client
	fetcher    *recordfetch.Fetcher // fills Store
	revoked    revocations
	poller     poller
	sleepers   sleepers
	busyNotice sync.Once

	hasAllJobs    atomic.Bool // LoadAllJobs was called
	refreshedJobs refreshTimes
	lessees       lesseeCache

	packBudget *semaphore.Weighted // see packMemory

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

// New loads a login without contacting any peer. The pool is empty until Refresh is called.
func New(o Options) (*Client, error) {
	g := &Client{options: o, refreshing: make(chan struct{}, 1), packBudget: semaphore.NewWeighted(packMemory)}
	g.pool.Store(&poolView{})
	err := g.loadLogin()
	if err == nil {
		err = g.openCopies()
	}
	if err != nil {
		return nil, errors.Join(err, g.Close())
	}
	routes := &relay.Dialer{Direct: o.Dial, Via: g.relayFor, OnRelay: o.OnRelay}
	g.dialer = rpc.NewDialer(rpc.DialOptions{
		Identity: g.Identity, Root: g.Identity().Root, Dial: routes.Dial, Revoked: g.revoked.check, SharedIdentity: true,
		AllowsManyConnections: func() bool { return !routes.HasRelayed() },
	})
	g.transfers = blobs.NewClient(g.Blobs, g.dialer, g.Identity().Key)
	return g, nil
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

// Open loads a login, renews its certificate if that is due, and finds a peer that answers.
func Open(ctx context.Context, o Options) (*Client, error) {
	g, err := New(o)
	if err != nil {
		return nil, err
	}
	if err = g.renewExpired(ctx); err == nil {
		err = g.findPeers(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, g.Close())
	}
	g.renewIfDue(ctx)
	return g, nil
}

// Refresh updates the certificate, the list of members and some jobs. A long-lived client calls it periodically.
func (g *Client) Refresh(ctx context.Context, list ...records.Job) error {
	if err := g.RefreshPool(ctx); err != nil {
		return err
	}
	return g.RefreshJobs(ctx, list...)
}

// RefreshPool is Refresh without any job.
func (g *Client) RefreshPool(ctx context.Context) error { return g.refreshPool(ctx, 0) }

// refreshPool replaces the list of members, unless it is younger than maxAge.
func (g *Client) refreshPool(ctx context.Context, maxAge time.Duration) error {
	if g.node != nil {
		g.usePoolOfNode()
		return nil
	}
	select {
	case g.refreshing <- struct{}{}:
		defer func() { <-g.refreshing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if time.Since(g.pool.Load().seen).Abs() < maxAge {
		return nil
	}
	if err := g.renewExpired(ctx); err != nil {
		return err
	}
	g.renewIfDue(ctx)
	return g.findPeers(ctx)
}

// Identity returns the user's key and current certificate.
func (g *Client) Identity() *identity.Identity { return g.id.Load() }

// ID returns the user's key ID.
func (g *Client) ID() jobs.KeyID { return g.Identity().ID() }

// Members returns the pool as last seen. The caller must not modify it.
func (g *Client) Members() []peer.Member { return g.pool.Load().members }

// TempDir returns a folder for temporary files, which Close deletes.
func (g *Client) TempDir() string { return g.temp.Path }

// MembersSource returns the address of the peer that supplied Members.
func (g *Client) MembersSource() string { return g.pool.Load().source }

func (g *Client) loadLogin() (err error) {
	if g.config, err = os.OpenRoot(g.options.Login); err != nil {
		return &NoLoginError{err}
	}
	id, err := identity.Load(g.config)
	if jobs.KindOf(err) == jobs.NotFound {
		return &NoLoginError{err}
	}
	if err != nil {
		return err
	}
	g.id.Store(id)
	g.loadRevocations()
	g.known, err = node.LoadGrid(g.config)
	return err
}

func (g *Client) openCopies() (err error) {
	if g.temp, err = tempdir.New("", "client"); err != nil {
		return err
	}
	g.Store, err = records.Open(records.Options{
		Path: filepath.Join(g.temp.Path, "records.db"), Root: g.Identity().Root, Self: g.ID(), Reader: true,
		Members: g.Members, Revoked: g.revoked.get(), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	g.fetcher = recordfetch.New(storeSink{g.Store}, pullStallTimeout)
	g.Blobs, err = blobs.OpenDir(filepath.Join(g.temp.Path, "blobs"), 0)
	return err
}

// relayFor returns the connection to the coordinator if it is in the pool and address is an agent's.
func (g *Client) relayFor(address string) grpc.ClientConnInterface {
	via, err := g.coordinatorMember()
	isTarget := func(m peer.Member) bool { return isAgent(m) && m.Address == address }
	if err != nil || via.Address == address || !slices.ContainsFunc(g.Members(), isTarget) {
		return nil
	}
	conn, err := g.dialer.Conn(via.Address, via.ID)
	if err != nil {
		return nil // The client is closed.
	}
	return conn
}

// renewExpired renews a certificate that has expired, for example during a long holiday, or that has not begun because a clock
// was ahead when it was made. Only the coordinator accepts one.
func (g *Client) renewExpired(ctx context.Context) error {
	old := g.Identity().Caller()
	if old.ValidAt(time.Now()) {
		return nil
	}
	var id *identity.Identity
	err := g.retryBusy(ctx, peer.Coordinator, busyTimeout, func() (err error) {
		id, _, err = node.Renew(ctx, g.dialer, g.Identity(), g.known.Coordinators)
		return err
	})
	if isBusy(err) {
		return fmt.Errorf("renew the certificate of this login: %w", err)
	}
	if err == nil {
		err = id.Save(g.config)
	}
	if errors.Is(err, identity.ErrClock) || jobs.KindOf(err) == jobs.Denied {
		return g.explainRefusal(err)
	}
	if err != nil {
		problem := "ended at " + wording.Minute(old.NotAfter)
		if time.Now().Before(old.NotBefore) {
			problem = "is not valid before " + wording.Minute(old.NotBefore)
		}
		return jobs.WithHint(fmt.Errorf("the certificate of this login %s, and cannot be renewed now: %w", problem, err),
			"the coordinator renews it when it runs; submitted jobs keep running meanwhile")
	}
	g.id.Store(id)
	g.dialer.Reconnect() // Peers refuse calls on connections that were made with the old certificate.
	return nil
}

// renewIfDue requests a new certificate when half of the current one's lifetime has passed. If the coordinator is
// unavailable or its clock is ahead, the current one stays in use.
func (g *Client) renewIfDue(ctx context.Context) {
	if time.Now().Before(g.Identity().RenewAt()) || time.Since(g.renewed) < renewAgain {
		return
	}
	g.renewed = time.Now()
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	if id, _, err := node.Renew(ctx, g.dialer, g.Identity(), g.known.Coordinators); err == nil && id.CheckClock(time.Now()) == nil {
		g.id.Store(id)
		_ = id.Save(g.config) // If the disk is full, the next client renews the old certificate again.
	}
}

// Close closes all connections and deletes the temporary copies.
func (g *Client) Close() error {
	var err error
	if g.dialer != nil && g.node == nil {
		g.dialer.Close()
	}
	if g.Store != nil {
		err = errors.Join(err, g.Store.Close())
	}
	if g.Blobs != nil {
		err = errors.Join(err, g.Blobs.Close())
	}
	if g.config != nil {
		err = errors.Join(err, g.config.Close())
	}
	if g.temp != nil {
		err = errors.Join(err, g.temp.Remove())
	}
	return err
}
