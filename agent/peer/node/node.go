package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/gossip"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	recordsFile = "records.db"
	blobsFolder = "blobs"

	// stopTimeout bounds how long running calls may go on at the end, and leaveTimeout the goodbye to the pool at
	// the same time: an agent, whose worker stops before, ends within five seconds.
	stopTimeout  = time.Second
	leaveTimeout = time.Second
)

// DutyLabel is a label of the goroutines of a duty, and of the context of the calls that they make, by which profiles
// and whoever counts calls tell them from the rest; DutyCopies is that of looking after the copies of blobs.
const (
	DutyLabel  = "duty"
	DutyCopies = "copies"
)

// Hooks tell the owner of a node what happened. None may block; each may be nil.
type Hooks struct {
	OnWake    func(jobs.JobID)                         // a job has open units
	OnChange  func(records.Change)                     // records were added, or results were lost or recovered
	OnMembers func()                                   // the pool changed
	OnForget  func(jobs []jobs.JobID)                  // these jobs are past their time, or were cancelled or sealed a while ago
	OnDisk    func(error)                              // this peer cannot write to its state folder; nil: it can again
	OnCall    func(who identity.Caller, method string) // somebody calls, and may
	OnAnswer  rpc.Answered                             // a call has ended
	OnRevoked func()                                   // the list of revoked keys has grown
	OnGreeted func() (waiting bool)                    // a peer has sent this machine a magic packet; see gridv1.GreetReply

	OnReportsRead func() // a person pulls a shard's reports
}

// Options say how a node is made.
type Options struct {
	State      string // the state folder; it has joined a grid
	Network    Network
	Advertise  string   // IP:port; empty: where it listens
	DNSName    string   // of a coordinator; optional
	Join       []string // host:port of peers to join by, beside those it knows
	Metrics    string   // host:port of the metrics page for addresses.json, or empty
	Accept     identity.Accept
	Cores      int           // offered in gossip
	CoresEvery time.Duration // how often that changes at most; 0: as often as the pool's size allows
	Policy     blobs.Policy  // nil: PeerPolicy
	Quota      int64         // bytes of blobs, 0: no limit
	RepairRate int64         // bytes a second that are moved at most to repair copies; 0: RepairRate
	// Free returns how many bytes more blobs may take of the state folder's disk, and how many results and checkpoints of this
	// peer's own may; less than zero where they have too much of it. nil: the quota is all that counts.
	Free func() (free, own int64, err error)
	Busy func() []jobs.JobID // of which units run here, or wait to; nil: none
	// Saved returns the newest checkpoint of each open unit of a shard, as far as this peer was told, and whether the unit
	// waits for somebody who goes on from there; nil: none.
	Saved       func(jobs.ShardID) map[*records.Note]bool
	OfferWithin time.Duration // what is kept is offered to new stewards so soon; 0: 5 s
	BeforeWrite func() error  // its error is that of a write to the state folder, for tests; nil: none
	// Revoke signs a list of revoked keys; nil: the coordinator does.
	Revoke func([]identity.Revocation) (identity.Revocations, error)
	// Wall is the machine's clock as far as it decides which jobs and certificates are valid, for tests in which it is wrong;
	// nil: time.Now.
	Wall func() time.Time
	// Renew makes a new certificate; nil: ask the coordinator.
	Renew func(ctx context.Context, old *identity.Identity) (*identity.Identity, []byte, error)
	// WakeSubnets are the subnets, beside its own, whose routers forward a coordinator's directed broadcasts.
	WakeSubnets []netip.Prefix
	// ReportWake receives whether a PC answered this peer's magic packets; nil: the coordinator is notified.
	ReportWake func(pc jobs.AgentID, answered bool) error
	Log        *slog.Logger
	// PoolAwake returns the total time for which the grid has kept this PC awake for no job. It is optional.
	PoolAwake func() time.Duration
	// Disturbances returns the counts for a check-in, and a function to call once the coordinator has them. It is optional.
	Disturbances func() (counts []*gridv1.DisturbanceCount, acknowledge func())
}

// Node is one peer. New opens it, Serve runs it, Close ends it.
type Node struct {
	o        Options
	log      *slog.Logger
	dir      *os.Root
	grid     atomic.Pointer[Grid]
	id       atomic.Pointer[identity.Identity]
	hooks    Hooks
	listener *rpc.Listener
	gossip   atomic.Pointer[gossip.Gossip] // replaced at each resume or change of address
	place    atomic.Pointer[place]
	wakes    chan gossip.Wake
	moved    chan struct{}   // the pool changed
	woke     chan struct{}   // this machine has slept
	reachNow chan struct{}   // see recontact
	renewNow chan struct{}   // the clock was set
	sweepNow chan struct{}   // the clock was set back, or agrees with the peers again
	recheck  chan struct{}   // reports have arrived or the pool has changed, so blobs may lack copies
	freeable chan struct{}   // a statement has arrived, so more blobs may be evictable
	damaged  <-chan struct{} // closed when the records turn out to be damaged
	disk     *durable.Disk
	drains   drains

	stewardChecks stewardChecks
	replicas
	night
	clocks  clocks
	started time.Time
	// unreachable is what the last peer said that could not dial back; nil: one could.
	unreachable atomic.Pointer[string]
	// knownUnreachable is the last verdict of keepReachable. It is false before the first one.
	knownUnreachable atomic.Bool
	reachAnew        atomic.Bool // earlier failures to be dialed back do not count; see recontact
	outcast          atomic.Bool // others permanently count the current boot counter as dead
	gossipFailed     atomic.Bool // gossip could not be restarted, so the node must be reopened
	caughtUp         atomic.Bool // since the start or the last sleep, see Behind
	// absences counts the starts, wakes and network splits after which the archive has not caught up yet.
	absences   atomic.Int64
	doubts     chan struct{}    // see doubtJob
	synced     chan peer.Member // see syncedJobs
	news       atomic.Bool      // a statement has arrived that the spreader has not relayed
	roams      atomic.Bool      // what mayBeAway said then
	searched   atomic.Bool      // the first join since the start has ended
	saving     sync.Mutex       // held while saveSelf writes
	issuers    issuers
	revoked    revocations
	keyRefused atomic.Bool              // by the coordinator, since a peer was last seen
	instance   uint64                   // random; see CheckInRequest
	clones     atomic.Pointer[[]string] // from the last check-in
	awakeAcked atomic.Uint64            // PoolAwake at the last answered check-in, in microseconds

	Server *grpc.Server // register services before Serve
	Dialer *rpc.Dialer
	Store  *records.Store
	Blobs  *blobs.Dir
	Client *blobs.Client
	// Throttle bounds how fast blobs and bulk records move here.
	Throttle blobs.Throttle

	life    context.Context // ends with Close
	endLife context.CancelFunc
	serving chan struct{} // holds a token while Serve runs; a channel because time passes meanwhile
	stop    sync.Once
}

// New opens the state folder and joins nothing yet. It takes over o.Network. When ctx ends it waits for no others any more;
// the node lives on. The hooks are set before any is called.
func New(ctx context.Context, o Options, hooks Hooks) (*Node, error) {
	o.OfferWithin = cmp.Or(o.OfferWithin, offerWithin)
	if o.Wall == nil {
		o.Wall = time.Now
	}
	if o.Busy == nil {
		o.Busy = func() []jobs.JobID { return nil }
	}
	if o.Saved == nil {
		o.Saved = func(jobs.ShardID) map[*records.Note]bool { return nil }
	}
	n := &Node{
		o: o, hooks: hooks, disk: durable.NewDisk(o.BeforeWrite), log: o.Log.With("component", "node"), started: time.Now(),
		wakes: make(chan gossip.Wake, 64), instance: rand.Uint64(), drains: drains{cores: o.Cores},
		moved: make(chan struct{}, 1), woke: make(chan struct{}, 1), serving: make(chan struct{}, 1),
		recheck: make(chan struct{}, 1), freeable: make(chan struct{}, 1), doubts: make(chan struct{}, 1), synced: make(chan peer.Member, 1),
		stewardChecks: stewardChecks{due: make(chan struct{}, 1), shards: map[jobs.ShardID]bool{}},
		reachNow:      make(chan struct{}, 1), renewNow: make(chan struct{}, 1), sweepNow: make(chan struct{}, 1),
		night: night{transitions: make(chan transition), staleNotices: make(chan struct{}, 1)},
	}
	n.life, n.endLife = context.WithCancel(context.Background())
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Node) open(ctx context.Context) error {
	var err error
	if n.dir, err = os.OpenRoot(n.o.State); err != nil {
		return notJoined(err)
	}
	id, err := identity.Load(n.dir)
	if err != nil {
		return notJoined(err)
	}
	n.id.Store(id)
	revoked, err := LoadRevocations(n.dir.FS(), id.Root)
	if err == nil {
		revoked, err = n.withCurrentIssuer(revoked)
	}
	if err != nil {
		return err
	}
	n.revoked.list.Store(&revoked)
	n.o.Accept.Revoked, n.o.Accept.Clock = n.checkRevoked, n.o.Wall
	n.Dialer = n.newDialer()
	err = n.openStore(records.Options{
		Path: filepath.Join(n.o.State, recordsFile), Root: id.Root, Self: id.ID(), Members: n.Members, Log: n.o.Log, Revoked: revoked,
		Disk: n.disk, Wall: n.gridTime, Clock: n.o.Wall, OnChange: n.recordsChanged,
		OnStatement: n.statementAdded, Limiter: &n.Throttle, GroupCommits: true,
	})
	if err != nil {
		return err
	}
	n.damaged = n.Store.Damaged()
	// The records' lock keeps a second process out; it must not get as far as the blobs. An agent whose data is being
	// removed has no grid.json any more when the lock is free.
	grid, err := LoadGrid(n.dir)
	if err != nil {
		return err
	}
	n.grid.Store(&grid)
	if err := id.CheckClock(n.o.Wall()); err != nil { // Not fatal: a time service may correct the clock, or keepRenewed the certificate.
		n.log.Error("cannot join the pool until the clock is corrected or the certificate is renewed", "err", err, "hint", jobs.HintOf(err))
	}
	if err := n.renewExpired(ctx); err != nil {
		return err
	}
	if n.Blobs, err = blobs.OpenDir(filepath.Join(n.o.State, blobsFolder), n.o.Quota); err != nil {
		return err
	}
	n.Blobs.Disk, n.Blobs.Throttle = n.disk, &n.Throttle
	n.Blobs.Shares = blobs.Shares{Self: id.ID(), Submitter: n.Store.ProvenSubmitter}
	if err := n.forgetOrphans(); err != nil {
		return err
	}
	n.Client = blobs.NewClient(n.Blobs, n.Dialer, id.Key)
	n.Client.Throttle, n.Client.Introduce, n.Client.Address = &n.Throttle, n.introduce, n.Address
	if n.isAgent() {
		n.Client.Members = n.Members
	}
	n.openReplicas()
	return n.listen(ctx, id)
}

// forgetOrphans removes the blobs of orphans. A read error does not fail the start, because a node heals damaged records once it runs.
func (n *Node) forgetOrphans() error {
	orphans, err := n.orphans()
	if err != nil {
		n.log.Warn("cannot look for the blobs of deleted jobs; keeping them until the next start", "err", err)
		return nil
	}
	if err := n.deleteBlobsOf(orphans); err != nil {
		return fmt.Errorf("remove blobs of a job that is gone: %w", err)
	}
	return nil
}

// orphans returns the jobs that have blobs but no record: the records were deleted just before this peer stopped, or the upload
// never finished. An empty store has no orphans. Its records were lost and will return from peers, which may lack the blobs.
func (n *Node) orphans() (orphans []jobs.JobID, err error) {
	query := n.Store.Query()
	if empty, err := query.IsEmpty(); err != nil || empty {
		return nil, err
	}
	for _, job := range n.jobsWithBlobs() {
		kept, err := query.Keeps(job)
		if err != nil {
			return nil, err
		}
		if !kept && job != peer.UpgradeJob() { // An upgrade has no record, and removes its own packages.
			orphans = append(orphans, job)
		}
	}
	return orphans, nil
}

func (n *Node) listen(ctx context.Context, id *identity.Identity) error {
	at, err := n.findPlace(ctx)
	if err != nil {
		return err
	}
	n.setPlace(at)
	n.listener = rpc.Listen(n.o.Network.Listener, rpc.ListenOptions{Identity: n.Identity, Accept: n.o.Accept, Met: n.met, Log: n.o.Log})
	if err := n.openNight(); err != nil {
		return err
	}
	if err := n.startGossip(n.Store.Boot(), n.o.Network.Packets); err != nil {
		return err
	}
	if err := n.rotatePacketKey(); err != nil {
		return err
	}
	n.applyDrained()
	n.heedRevoked()
	n.Server = rpc.NewServer(n.o.Log, rpc.Told{Called: n.hooks.OnCall, Answered: n.hooks.OnAnswer})
	policy := n.o.Policy
	if policy == nil {
		policy = PeerPolicy{n.Store, n.Draining}
	}
	gridv1.RegisterArchiveServer(n.Server, records.NewArchiveService(n.Store))
	gridv1.RegisterRecordsServer(n.Server, watchedRecords{records.NewService(n.Store), n.hooks.OnReportsRead})
	gridv1.RegisterMembersServer(n.Server, newMembers(n))
	gridv1.RegisterWakeupServer(n.Server, n.Waker)
	n.Notices.Register(n.Server)
	if n.isAgent() {
		gridv1.RegisterReplicasServer(n.Server, recheckService{node: n, policy: policy})
	}
	gridv1.RegisterBlobsServer(n.Server, blobs.NewService(blobs.ServiceOptions{
		Store: n.Blobs, Policy: policy, Key: id.Key, Throttle: &n.Throttle, Allow: rpc.Allow, Fetch: n.fetchFrom, Fetcher: n.Client,
	}))
	return nil
}

// startGossip makes this peer a member of a pool of its own, under a boot counter that it has not used before.
func (n *Node) startGossip(boot uint64, packets net.PacketConn) error {
	n.drains.mu.Lock()
	defer n.drains.mu.Unlock()
	g, err := gossip.New(gossip.Options{
		Key: n.Identity().Key, Boot: boot, Advertise: n.place.Load().address, Secrets: n.grid.Load().GossipKeys,
		State: gossip.State{
			Voucher: n.voucher(), Cores: n.offeredCores(), Draining: n.Grid().Drained || len(n.drains.why) > 0,
		},
		CoresEvery: n.o.CoresEvery, PacketKey: n.Grid().PacketKey,
		Packets: packets, Streams: n.listener.Gossip(), Dial: n.Dialer.Stream,
		VerifyVoucher: n.verifyVoucher, Clock: n.o.Wall, Log: n.o.Log.With("component", "gossip"),
		// Not checkRevoked: a machine that is revoked itself must not tell the pool that all others have left.
		Revoked:  func(id jobs.AgentID) error { return n.Revocations().Check(id) },
		OnChange: n.membersChanged, OnWake: n.woken,
	})
	if err == nil {
		n.gossip.Store(g)
	}
	return err
}

func (n *Node) membersChanged() {
	n.Notices.SeeMembers(n.Members())
	n.changed()
	await.Wake(n.recheck)
	if n.hooks.OnMembers != nil {
		n.hooks.OnMembers()
	}
}

func (n *Node) newDialer() *rpc.Dialer {
	return rpc.NewDialer(rpc.DialOptions{
		Identity: n.Identity, Root: n.Identity().Root, Dial: n.o.Network.Dial, Calls: n.o.Network.Calls, Met: n.met, Revoked: n.checkRevoked,
		Clock: n.o.Wall,
	})
}

func (n *Node) recordsChanged(c records.Change) {
	if c.Scope.Reports {
		await.Wake(n.recheck)
	} else if c == (records.Change{Job: c.Job}) {
		n.doubtJob(c.Job)
	}
	call(n.hooks.OnChange, c)
}

// call runs a hook that may be nil.
func call[T any](hook func(T), arg T) {
	if hook != nil {
		hook(arg)
	}
}

// voucher returns what this peer shows in gossip of what it may be.
func (n *Node) voucher() gossip.Voucher {
	c, g := n.Identity().Caller(), n.grid.Load()
	v := gossip.Voucher{Role: c.Role, Class: c.Class, NotAfter: g.VoucherEnds, Signature: g.Voucher}
	if v.NotAfter.IsZero() {
		v.NotAfter = endOf(n.Identity())
	}
	return v
}

// endOf is when the voucher ends that came with an identity.
func endOf(id *identity.Identity) time.Time { return id.Caller().NotAfter.Truncate(time.Second) }

func (n *Node) verifyVoucher(pub ed25519.PublicKey, role peer.Role, class peer.Class, notAfter time.Time, sig []byte) error {
	return identity.VerifyVoucher(identity.Voucher{Key: pub, Role: role, Class: class, NotAfter: notAfter}, sig, n.issuerKeys(notAfter), notAfter)
}

// Identity returns who this peer is now; renewal changes it.
func (n *Node) Identity() *identity.Identity { return n.id.Load() }

// ID returns the peer's ID.
func (n *Node) ID() jobs.AgentID { return n.Identity().ID() }

// Address returns where others reach this peer.
func (n *Node) Address() string { return n.place.Load().address.String() }

// NamedAddress returns Address with Options.DNSName as its host, or "" if there is no name.
func (n *Node) NamedAddress() string {
	if n.o.DNSName == "" {
		return ""
	}
	return net.JoinHostPort(n.o.DNSName, strconv.Itoa(int(n.place.Load().address.Port())))
}

// Grid returns what this peer was told when it enrolled.
func (n *Node) Grid() Grid { return *n.grid.Load() }

// Members returns the pool as this peer sees it, itself included. It is empty while the peer starts or is suspended.
func (n *Node) Members() []peer.Member {
	g := n.gossip.Load()
	if g == nil || n.suspended.Load() {
		return nil
	}
	return g.Members()
}

// Member finds a member by ID.
func (n *Node) Member(id jobs.AgentID) (peer.Member, bool) {
	return lists.Find(n.Members(), func(m peer.Member) bool { return m.ID == id })
}

// Offer tells others how many cores this peer offers, the newest number before long.
func (n *Node) Offer(cores int) error {
	n.drains.mu.Lock()
	defer n.drains.mu.Unlock()
	n.drains.cores = cores
	return n.gossip.Load().Update(func(s *gossip.State) { s.Cores = n.offeredCores() })
}

// Wake tells members of a job with open units. This peer's own hook is called directly.
func (n *Node) Wake(to []jobs.AgentID, job jobs.JobID) {
	if i := slices.Index(to, n.ID()); i >= 0 {
		to = slices.Concat(to[:i], to[i+1:])
		call(n.hooks.OnWake, job)
	}
	for batch := range slices.Chunk(to, gossip.MaxWoken) {
		n.gossip.Load().Wake(batch, job)
	}
}
