// Package coordinator assembles a grid's one central service. It enrols machines, renews and revokes their certificates, admits
// jobs, and delivers them to the agents. It also serves the web UI, accounts for the jobs' CPU time, and mails their submitters.
//
//	gridctl ──Submit──▶ admission ──▶ seeding ──manifest, blobs──▶ agents
//	browser ◀── web ◀── accounts ◀──── throughput ◀──summaries───── stewards
//
// The coordinator grants no leases and holds no replicas of results. While it is off, delivered jobs keep running for as long as
// the agents' certificates are valid. New jobs and new machines must wait for it.
//
// The service itself is small. About two thirds of the code in this folder are its clients, which run on the users' machines: gridctl
// (cmd/gridctl and internal/submitter), and the Go and Python clients (client).
package coordinator

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/agent/program/exporter"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/archiver"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/coordinator/internal/groups"
	"idlegrid/coordinator/internal/inventory"
	"idlegrid/coordinator/internal/mailer"
	"idlegrid/coordinator/internal/night"
	"idlegrid/coordinator/internal/relay"
	"idlegrid/coordinator/internal/restores"
	"idlegrid/coordinator/internal/rollout"
	"idlegrid/coordinator/internal/seeding"
	"idlegrid/coordinator/internal/throughput"
	"idlegrid/coordinator/internal/web"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Init makes a new grid in an empty folder: root and issuing CA, the coordinator's own certificate, the
// gossip key and the limits file. After an error none of them is there, so that it can be called again.
func Init(dir *os.Root) error {
	before, err := fs.ReadDir(dir.FS(), ".")
	if err != nil {
		return err
	}
	if err = create(dir); err == nil || jobs.KindOf(err) == jobs.Exists { // a grid's keys, which may be somebody's only ones
		return err
	}
	made, listErr := fs.ReadDir(dir.FS(), ".")
	err = errors.Join(err, listErr)
	for _, e := range made {
		if !slices.ContainsFunc(before, func(b fs.DirEntry) bool { return b.Name() == e.Name() }) {
			err = errors.Join(err, dir.Remove(e.Name()))
		}
	}
	return err
}

func create(dir *os.Root) error {
	authority, err := identity.Create(dir)
	if err != nil {
		return err
	}
	key, _, err := identity.EnsureKey(dir)
	if err != nil {
		return err
	}
	return errors.Join(admission.WriteConfig(dir), accounts.Create(dir), certify(dir, authority, key, node.Grid{}))
}

// Token mints a join token. The addresses are where newcomers find the coordinator. A folder with only a
// backup's keys is completed first, so that the token counts as made after that.
func Token(dir *os.Root, spec identity.TokenSpec) (string, error) {
	authority, err := openAuthority(dir)
	if err != nil {
		return "", err
	}
	if err := restore(dir, authority, slog.New(slog.DiscardHandler)); err != nil {
		return "", err
	}
	return authority.Mint(spec)
}

// Reissue replaces the issuing key, which needs root-key.pem in the folder, and gives the coordinator a certificate
// by the new one.
func Reissue(dir *os.Root) error {
	key, err := identity.LoadKey(dir)
	if err != nil {
		return err
	}
	grid, err := node.LoadGrid(dir)
	if err != nil {
		return err
	}
	authority, err := identity.Reissue(dir)
	if err != nil {
		return err
	}
	return certify(dir, authority, key, grid)
}

// Options say how a coordinator is made.
type Options struct {
	State     string // the state folder, made by Init
	Network   node.Network
	Advertise string       // IP:port; empty: where it listens
	DNSName   string       // given to agents beside the address; optional
	Join      []string     // host:port of peers to join by, beside those it knows
	Metrics   net.Listener // plain HTTP for Prometheus; nil: none
	Page      web.Settings // for browsers
	Log       *slog.Logger
	// Wall sets the clock in tests: see node.Options.
	Wall func() time.Time
}

// Coordinator is a running coordinator. New opens it, Run works until its context ends, Close releases all.
type Coordinator struct {
	o                Options
	log              *slog.Logger
	dir              *os.Root
	node             *node.Node
	admit            *admission.Service
	seeder           *seeding.Seeder
	relay            *relay.Service
	gather           *throughput.Gatherer
	archiver         *archiver.Archiver
	archivedRuns     archivedRuns
	archiveAccounted atomic.Bool // the tallies that were stored at the start are in the accounts
	tallyMissed      atomic.Bool // a later tally could not be read
	why              *why.Service
	night            *night.Service
	mailer           *mailer.Mailer
	book             *accounts.Book
	metrics          *prometheus.Registry // of the page for Prometheus
	calls            *prometheus.CounterVec
	page             *web.Page      // nil: none
	results          *browse.Reader // for the page
	issuer           time.Time      // when the issuing certificate ends
	handed           bool           // the network belongs to the node

	restores  *restores.Detector
	inventory *inventory.Service
	upgrades  *rollout.Service

	audit    *audit.Log
	follower *audit.Follower
}

// New opens a coordinator. It takes over o.Network and o.Metrics. When ctx ends it waits for no others any more, see node.New.
func New(ctx context.Context, o Options) (*Coordinator, error) {
	c := &Coordinator{o: o, log: o.Log, calls: newCalls()}
	if err := c.open(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Coordinator) open(ctx context.Context) error {
	var err error
	if c.dir, err = os.OpenRoot(c.o.State); err != nil {
		return jobs.WithHint(jobs.Errorf(jobs.NotFound, "open state folder: %w", err), "make a grid first: gridcoordinator init")
	}
	authority, err := openAuthority(c.dir)
	if err != nil {
		return err
	}
	authority = authority.WithClock(c.o.Wall)
	if err := restore(c.dir, authority, c.log); err != nil {
		return err
	}
	c.issuer = authority.Ends()
	config, err := admission.LoadConfig(c.dir)
	if err != nil {
		return err
	}
	if _, err := c.dir.Stat(admission.ConfigFile); errors.Is(err, fs.ErrNotExist) {
		c.log.Warn("no limits file: using the default limits", "file", admission.ConfigFile)
	}
	policy := &latePolicy{}
	c.handed = true // node.New closes the network if it fails
	if c.node, err = node.New(ctx, c.nodeOptions(authority, config, policy), node.Hooks{OnChange: c.onChange, OnAnswer: c.answered}); err != nil {
		return err
	}
	dial := func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error) {
		return c.node.Dialer.Conn(address, id)
	}
	c.seeder = seeding.New(seeding.Options{
		Store: c.node.Store, Blobs: c.node.Blobs, Holders: c.node.Client, Dial: dial,
		Members: c.node.Members, Log: c.o.Log,
	})
	policy.seeder = c.seeder
	c.restores, err = restores.New(restores.Options{
		Store: c.node.Store, Key: c.node.Identity().Key, LostAt: c.node.Grid().TokensSince,
		Members: c.node.Members, Exchange: c.node.ExchangeStamp, Log: c.log,
	})
	if err != nil {
		return err
	}
	if c.inventory, err = inventory.New(c.node, c.restores, c.retire, c.onCheckIn, c.log); err != nil {
		return err
	}
	c.openAudit(config.MaxAuditMiB<<20, authority.Issuer(), dial)
	audited := auditedServer{c}
	gridv1.RegisterInventoryServer(audited, c.inventory)
	gridv1.RegisterVerificationServer(audited, c.inventory)
	gridv1.RegisterTokensServer(audited, &tokens{coordinator: c})
	machineGroups := groups.New(groups.Options{Store: c.node.Store, Machines: c.inventory.Machines, Restores: c.restores, Log: c.log.With("component", "groups")})
	c.inventory.SetGroups(machineGroups)
	gridv1.RegisterGroupsServer(audited, machineGroups)
	gridv1.RegisterLifecycleServer(audited, &lifecycle{coordinator: c, groups: machineGroups})
	c.upgrades, err = rollout.New(rollout.Options{
		Self: c.node.ID(), Store: c.node.Store, Blobs: c.node.Blobs, Members: c.node.Members, Inventory: c.inventory, Restores: c.restores,
		CheckRevoked: func(id jobs.KeyID) error { return c.node.Revocations().Check(id) },
		Version:      program.VersionOf("gridcoordinator").Version, Log: c.log.With("component", "upgrade"),
	})
	if err != nil {
		return err
	}
	policy.upgrades = c.upgrades
	gridv1.RegisterUpgradesServer(audited, c.upgrades)
	c.admit, err = admission.New(admission.Options{
		Config: config, Authority: authority.WithOrganisation(config.Organisation), Identity: c.node.Identity, Store: c.node.Store, Blobs: c.node.Blobs,
		Members: c.node.Members, GossipKeys: c.node.Grid().GossipKeys, TokensSince: c.node.Grid().TokensSince,
		PacketKey: c.node.PacketKeyFor, Enrolled: c.inventory.Enrolled,
		Restores: c.restores, EarlierKeys: c.seenKeys, Retire: c.retire, Count: c.countUnits,
		AdmitToGroup: machineGroups.Admit, Seed: c.seeder.Seed, Seeding: c.seeder.Busy, Log: c.o.Log,
	})
	if err != nil {
		return err
	}
	if err := c.restores.ApplyMarker(c.dir); err != nil {
		return err
	}
	policy.service = c.admit
	gridv1.RegisterCoordinatorServer(audited, c.admit)
	c.relay = relay.NewService(relay.Options{Members: c.node.Members, Peers: c.node.Dialer, Dial: c.o.Network.Dial})
	gridv1.RegisterRelayServer(c.node.Server, c.relay)
	c.night = &night.Service{Node: c.node, Unseeded: c.seeder.Unseeded, Count: c.countUnits}
	gridv1.RegisterNightServer(c.node.Server, c.night)
	gridv1.RegisterControlServer(audited, &control{coordinator: c})
	gridv1.RegisterBackupsServer(audited, &backups{coordinator: c})
	c.book, err = accounts.New(accounts.Options{
		Path: filepath.Join(c.o.State, accounts.File), Owner: c.node.Store.Owner, Submitters: config.MetricsSubmitters, Log: c.o.Log,
		ConfirmedTime: c.node.Store.ConfirmedTime,
	})
	if err != nil {
		return err
	}
	shipped, err := admission.DefaultConfig()
	if err != nil {
		return err
	}
	gridv1.RegisterAccountsServer(audited, &accountant{book: c.book, costs: config.Costs, shipped: shipped.Costs})
	if err := c.export(config.Costs); err != nil {
		return err
	}
	c.metrics.MustRegister(c.book)
	c.gather = throughput.New(throughput.Options{
		Store: c.node.Store, Members: c.node.Members, Dial: dial, Register: c.metrics, Saw: c.accountRound, Log: c.o.Log,
		Watched: func() bool { return c.page != nil && c.page.Followed() }, Health: c.inventory.UpdateFaults, Machines: c.inventory.Machines,
		CheckStewards: c.node.CheckStewards,
	})
	c.archiver = archiver.New(archiver.Options{
		Store: c.node.Store, Identity: c.node.Identity, Members: c.node.Members, Dial: dial, Log: c.o.Log.With("component", "archiver"),
	})
	gridv1.RegisterArchiverServer(c.node.Server, c.archiver)
	c.why = why.NewService(why.Options{
		Store: c.node.Store, Members: c.node.Members, Dial: dial, Leases: c.gather.Leases, Excluded: c.gather.Excluded, Machines: c.inventory.Machines,
		CanWake: c.node.Waker.CanWake,
	})
	gridv1.RegisterSchedulingServer(c.node.Server, c.why)
	if err := c.openMail(config.Mail); err != nil {
		return err
	}
	return c.openPage(dial, config.Costs, machineGroups)
}

// countUnits serves the components that are created before the gatherer.
func (c *Coordinator) countUnits(job records.Job) throughput.Count { return c.gather.Polled(job) }

func (c *Coordinator) nodeOptions(authority *identity.Authority, config admission.Config, policy *latePolicy) node.Options {
	o := node.Options{
		State: c.o.State, Network: c.o.Network, Advertise: c.o.Advertise, DNSName: c.o.DNSName, Join: c.o.Join,
		Accept: identity.Accept{Anonymous: true, Expired: true}, Policy: policy, Quota: config.MaxDiskMiB << 20, Log: c.o.Log,
		Renew: func(_ context.Context, old *identity.Identity) (*identity.Identity, []byte, error) {
			return selfIssue(authority, old.Key)
		},
		Wall: c.o.Wall, Revoke: authority.Revoke, WakeSubnets: config.WakeSubnets,
		ReportWake: func(pc jobs.AgentID, answered bool) error { return c.inventory.RecordWake(pc, answered) },
	}
	if c.o.Metrics != nil {
		o.Metrics = c.o.Metrics.Addr().String()
	}
	return o
}

// onChange stops handing over what was cancelled or sealed, and has looked at what becomes of the others. The node calls it
// once it serves, which is after open.
func (c *Coordinator) onChange(change records.Change) {
	c.follower.OnChange(change)
	if !change.Ended.IsZero() {
		c.seeder.Ended(change.Job)
	}
	if change.Archived {
		if err := c.accountTally(change.Job); err != nil {
			c.log.Warn("cannot read an archived job for the accounts; will retry", "job", change.Job, "err", err)
			c.tallyMissed.Store(true)
		}
	}
	if !change.Scope.Reports {
		c.archivedRuns.forget(change.Job)
		c.gather.News(change.Job)
	}
}

// onCheckIn passes a check-in to the accounts and to the upgrade.
func (c *Coordinator) onCheckIn(agent jobs.AgentID, req *gridv1.CheckInRequest) *gridv1.UpgradeOffer {
	c.accountCheckIn(agent, req)
	return c.upgrades.CheckIn(agent, req.GetDetails().GetUpgrade(), req.GetUpgrade())
}

// Node returns what the coordinator has in common with other peers, for whoever looks into one that runs.
func (c *Coordinator) Node() *node.Node { return c.node }

// Accounts returns what the grid's work has cost, as far as this coordinator knows.
func (c *Coordinator) Accounts() *accounts.Book { return c.book }

// Address returns where others reach the coordinator.
func (c *Coordinator) Address() string { return c.node.Address() }

// Run works until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var work sync.WaitGroup
	work.Go(func() { c.seeder.Run(ctx) })
	work.Go(func() { c.inventory.Run(ctx) })
	work.Go(func() { c.upgrades.Run(ctx) })
	work.Go(func() { c.relay.Run(ctx) })
	work.Go(func() { c.night.Run(ctx) })
	work.Go(func() { c.gather.Run(ctx) })
	work.Go(func() { c.keepArchiveAccounted(ctx) })
	work.Go(func() { c.archiver.Run(ctx) })
	work.Go(func() { c.book.Run(ctx) })
	work.Go(func() { c.follower.Run(ctx) })
	work.Go(func() { c.mailer.Run(ctx) })
	var metricsErr, pageErr error
	if c.page != nil {
		work.Go(func() {
			pageErr = c.page.Run(ctx)
			cancel()
		})
	}
	if c.o.Metrics != nil {
		work.Go(func() {
			if metricsErr = exporter.Serve(ctx, c.o.Metrics, c.metrics, c.log); metricsErr != nil {
				cancel()
			}
		})
	}
	c.log.Info("coordinator runs", "id", c.node.ID(), "address", c.Address(), "dns_name", c.o.DNSName)
	err := c.node.Serve(ctx)
	cancel()
	work.Wait()
	return errors.Join(err, metricsErr, pageErr)
}

// Close releases everything. Twice is harmless.
func (c *Coordinator) Close() error {
	var err error
	switch {
	case c.node != nil:
		err = c.node.Close()
	case !c.handed:
		err = errors.Join(c.o.Network.Listener.Close(), c.o.Network.Packets.Close())
	}
	err = errors.Join(err, exporter.Close(c.o.Metrics))
	if c.page != nil {
		err = errors.Join(err, c.page.Close())
	}
	if c.results != nil {
		c.results.Close()
	}
	if c.book != nil {
		err = errors.Join(err, c.book.Close())
	}
	if c.audit != nil {
		c.audit.Close()
		c.audit = nil
	}
	if c.dir != nil {
		err = errors.Join(err, c.dir.Close())
		c.dir = nil
	}
	return err
}
