// Package agent is the service on a PC or server: a peer that also stewards shards and, where it may, runs
// units.
//
//	node (gossip, records, blobs, RPC) ◀── steward (leases) ◀── worker ──▶ Runner (executor processes)
//	                                              signals ─▶ harvest ──▲
//
// New opens the state folder, Run works until its context ends, Close releases everything. How much runs the owner's
// side decides (harvest). An agent of a class with an owner whom nothing can see joins, keeps ledgers and blobs, and says
// why it does not work.
package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/liveoutput"
	"idlegrid/agent/internal/upgrade"
	"idlegrid/agent/internal/worker"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/agent/program/exporter"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

// ScratchFolder is the folder in the state folder that has checkpoints on their way, and the packed inputs of running units.
const ScratchFolder = "checkpoints"

// lostDial bounds the dial that decides whether a lessee that left gossip still lives.
const lostDial = 3 * time.Second

// Options say how an agent is made.
type Options struct {
	State     string // the state folder; it has joined a grid
	Network   node.Network
	Advertise string   // IP:port; empty: where it listens
	Join      []string // host:port of peers to join by, beside those it knows
	Cores     int      // units at once; 0 makes an always-on agent store-only
	Memory    uint64   // bytes that the machine has, which bound native units; 0: unknown
	Quota     int64    // bytes of blobs that are kept at most, if the owner does not say less; 0: no limit
	// Free returns what blobs may take of the disk, as node.Options has it; nil: the quota is all that counts.
	Free func() (free, own int64, err error)
	// RepairRate is how many bytes a second this agent moves at most to repair copies; 0: node.RepairRate.
	RepairRate int64
	Lease      steward.Lease // zero: the defaults; the same on all agents of a pool
	Runner     worker.Runner
	Runtime    string // what the Runner is, named in reports
	// Native returns the result of the Runner's sandbox self-test. It is called only while native jobs are allowed, and
	// only the first call may take time. If it is nil, native jobs are declined.
	Native func() error
	// SandboxChecks returns the result of the Runner's self-test of real jobs. It is called only while Native returns nil, and
	// only the first call, or the first after a change of the machine's mounts, may take time. If it is nil,
	// jobs with packages are accepted untested.
	SandboxChecks func() executor.SandboxChecks
	// InstalledPrograms returns the common tools, such as ffmpeg, that a unit without packages finds. It is called for each
	// check-in while Native returns nil. If it is nil, the agent does not report on programs.
	InstalledPrograms func() []string
	// WatchProblems, if set, runs until ctx ends, and reports the machine's problems whenever they change. They are sent with each
	// check-in, and urgent ones at once. Neither the problems nor their urgency may depend on the owner.
	WatchProblems func(ctx context.Context, report func(problems []*gridv1.MachineProblem, urgent bool))

	// Updater is zero unless a package has installed this agent.
	Updater Updater
	// Version replaces the program's version, for tests.
	Version string

	Metrics net.Listener // plain HTTP for Prometheus; nil: none
	Log     *slog.Logger
	Owner   Owner
	// OwnerAway lets an agent of any class work as if its owner never came, and nobody could pause it: for tests.
	OwnerAway bool
	Hooks     Hooks
	// Overhead is the CPU time that this agent has used so far for all that is no unit's, the compiling of programs
	// included. It is called once a second at most, and not while nothing is to be done; nil: nobody says.
	Overhead func() time.Duration
	// BeforeWrite fills the disk and Wall sets the clock in tests: see node.Options.
	BeforeWrite func() error
	Wall        func() time.Time
}

// Agent is one agent.
type Agent struct {
	o       Options
	log     *slog.Logger
	node    *node.Node
	output  *liveoutput.Board
	steward *steward.Steward
	worker  *worker.Worker // nil: this agent runs no units
	refusal string         // why it runs none; empty: it does

	owned   bool             // there may be an owner
	harvest *harvest.Harvest // nil: nothing decides how much may run
	folder  *os.Root         // the state folder, for that

	disk     diskQuota
	night    *night
	progress progressCache

	upgrades  *upgrade.Client // nil: there is no updater
	sleepLock sleepLock

	registry *prometheus.Registry // nil: no metrics

	leaving  chan struct{} // holds a token while the agent hands over what others need
	departed chan struct{} // closed when it has, and ends
	depart   sync.Once

	poolChanged  chan struct{} // members changed, or keys were revoked
	checkingIn   chan struct{} // holds a token during a check-in; guards drainPending
	drainPending bool          // the worker has yet to apply the operator's drain setting

	problems        atomic.Pointer[[]*gridv1.MachineProblem] // nil before the first report
	problemsChanged chan struct{}

	departures chan struct{}       // members changed
	ends       chan records.Change // jobs were cancelled or sealed
	stops      chan struct{}       // units may have been stopped
}

// New opens an agent. It takes over o.Network and o.Metrics. When ctx ends it waits for no others any more, see node.New.
func New(ctx context.Context, o Options) (*Agent, error) {
	a := &Agent{
		o: o, log: o.Log, leaving: make(chan struct{}, 1), departed: make(chan struct{}),
		poolChanged: make(chan struct{}, 1), checkingIn: make(chan struct{}, 1), problemsChanged: make(chan struct{}, 1),
		departures: make(chan struct{}, 1), ends: make(chan records.Change, maxEnds), stops: make(chan struct{}, 1),
	}
	a.night, a.sleepLock.set = newNight(a), o.Owner.KeepAwake
	cores, err := a.offered()
	if err = errors.Join(err, o.Lease.Validate()); err != nil {
		return nil, errors.Join(err, o.Network.Listener.Close(), o.Network.Packets.Close(), exporter.Close(o.Metrics))
	}
	a.node, err = node.New(ctx, node.Options{
		State: o.State, Network: o.Network, Advertise: o.Advertise, Join: o.Join, Cores: a.atFirst(cores), CoresEvery: a.offersEvery(), Quota: o.Quota, Free: o.Free,
		RepairRate: o.RepairRate, Busy: a.busy, BeforeWrite: o.BeforeWrite, Wall: o.Wall, OfferWithin: o.Lease.OrDefault().Period / 3,
		Saved:   func(shard jobs.ShardID) map[*records.Note]bool { return a.steward.Saved(shard) },
		Metrics: a.MetricsAddress(), PoolAwake: a.poolAwake, Disturbances: a.disturbances, Log: o.Log,
	}, node.Hooks{
		OnWake: a.onWake, OnChange: a.onChange, OnMembers: a.onMembers, OnRevoked: a.onPoolChange,
		OnDisk:   func(error) { a.onWake(jobs.JobID{}) },
		OnForget: a.onForget,
		OnCall:   a.onCall, OnAnswer: a.night.onAnswer, OnGreeted: a.night.onGreeted, OnReportsRead: a.night.onReportsRead,
	})
	if err != nil {
		return nil, errors.Join(err, exporter.Close(o.Metrics))
	}
	a.steward = steward.New(steward.Options{
		Store: a.node.Store, Self: a.node.ID(), Members: a.node.Members, Wake: a.node.Wake, Behind: a.behind,
		Lease: o.Lease, Learn: a.learn, Tell: a.tellSteward, Summarize: a.askForSummary, Blobs: a.node.CountedBlobs,
		Sleepers: sleepers{a.node}, CheckStewards: a.node.CheckStewards, Log: o.Log,
	})
	gridv1.RegisterStewardServer(a.node.Server, a.steward)
	gridv1.RegisterControlServer(a.node.Server, &control{agent: a})
	a.output = liveoutput.NewBoard(a.Identity().Caller().Class != peer.AlwaysOn)
	gridv1.RegisterOutputServer(a.node.Server, &outputService{agent: a})
	gridv1.RegisterManagedServer(a.node.Server, &managed{agent: a})
	gridv1.RegisterMachineServer(a.node.Server, &machine{agent: a})
	gridv1.RegisterSchedulingServer(a.node.Server, &scheduling{agent: a})
	a.expirePrivateEnvironments()
	if cores > 0 {
		a.worker = a.newWorker(cores)
		a.shareQuota()
		if err := errors.Join(clearScratch(o.State), a.heedOwner(cores)); err != nil {
			return nil, errors.Join(err, a.Close())
		}
	}
	a.openUpgrades()
	a.export()
	return a, nil
}

// clearScratch makes the folder anew in which checkpoints lie until they are stored: what is left there is of units
// that run no more.
func clearScratch(state string) error {
	folder := filepath.Join(state, ScratchFolder)
	if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)); err != nil {
		return fmt.Errorf("make the folder of checkpoints: %w", err)
	}
	return nil
}

// busy returns the jobs of which units run here, or wait to.
func (a *Agent) busy() []jobs.JobID {
	if a.worker == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), workerTimeout)
	defer cancel()
	s, err := a.worker.Status(ctx)
	if err != nil {
		a.log.Info("cannot read the worker's status", "err", err)
	}
	return s.Needs
}

func (a *Agent) newWorker(cores int) *worker.Worker {
	n, hooks := a.node, a.o.Hooks
	return worker.New(worker.Options{
		Slots: cores, Memory: a.o.Memory,
		Author: worker.Author{
			ID: n.ID(), Key: n.Identity().Key, Chain: func() [][]byte { return n.Identity().Chain }, Platform: runtime.GOOS + "/" + runtime.GOARCH,
		},
		Storage: worker.Storage{
			Store: n.Store, Dir: n.Blobs, Blobs: n.Client, Rereplicate: n.Mend, Disk: n.Disk, Scratch: filepath.Join(a.o.State, ScratchFolder),
			NetworkRate: n.Throttle.ExpectedRate,
		},
		Pool: worker.Pool{
			Members: n.Members, Steward: a.steward, Lease: a.o.Lease, CheckStewards: n.CheckStewards,
			Dial: func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error) {
				return n.Dialer.Conn(address, id)
			},
		},
		Runner: a.o.Runner, Runtime: a.o.Runtime, CanRun: a.canRun, CanInstall: a.canInstall, Overhead: a.o.Overhead, KeptAwake: a.keptAwake, Output: a.output, Log: a.o.Log,
		Hooks: worker.Hooks{
			Working: a.working, Started: hooks.Started, Ended: a.ended, Interrupted: hooks.interrupted, Checkpointed: a.checkpointed, Moved: hooks.Moved,
			Kept: func(saved time.Duration) { a.countExtra(saved, 0) }, Copied: func(cpu time.Duration) { a.countExtra(0, cpu) },
		},
	})
}

// Allotment is the part of the machine that the worker may use.
type Allotment = worker.Allotment

// SetAllotment limits the worker. It returns when the units beyond the allotment are frozen. It does nothing on an agent that runs no units.
func (a *Agent) SetAllotment(o Allotment) error {
	if a.worker == nil {
		return nil
	}
	return a.worker.SetAllotment(o)
}

// Identity returns who this agent is.
func (a *Agent) Identity() *identity.Identity { return a.node.Identity() }

// Node returns what this agent has in common with other peers, for whoever looks into one that runs: the pool as
// it sees it, its records and its blobs.
func (a *Agent) Node() *node.Node { return a.node }

// Steps returns how often the worker has looked around so far: one with nothing to do seldom does. It is 0 where
// no units run.
func (a *Agent) Steps() int64 {
	if a.worker == nil {
		return 0
	}
	return a.worker.Steps()
}

// Address returns where others reach this agent.
func (a *Agent) Address() string { return a.node.Address() }

// Run works until ctx ends, or the agent was told to leave the grid: first units stop and what is finished is
// journalled, then the agent says goodbye to the pool. That takes at most five seconds, whoever hangs or is off:
// two for the last checkpoints, two for the last packs and the last word to stewards (worker/shutdown.go), one for running
// calls and the goodbye together (node.Serve), and what the disk takes for one pack.
func (a *Agent) Run(ctx context.Context) error {
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var work, units sync.WaitGroup
	if a.worker != nil {
		units.Go(func() { a.worker.Run(ctx) })
	}
	if a.harvest != nil {
		work.Go(func() {
			err := a.harvest.Run(ctx)
			units.Wait() // Their last checkpoints count too.
			if err := errors.Join(err, a.harvest.SaveFigures(time.Now())); err != nil {
				a.log.Warn("cannot save the figures of the owner's side", "err", err)
			}
		})
	}
	if a.o.Metrics != nil {
		work.Go(func() {
			if err := exporter.Serve(ctx, a.o.Metrics, a.registry, a.log.With("component", "metrics")); err != nil {
				a.log.Warn("the metrics endpoint has stopped", "err", err)
			}
		})
	}
	if a.owned {
		work.Go(func() { a.night.run(ctx) })
	}
	if a.o.WatchProblems != nil {
		go a.o.WatchProblems(ctx, a.setProblems) // Run does not wait for it, because a check may hang for longer than a shutdown may take.
	}
	if a.upgrades != nil {
		work.Go(func() { a.upgrades.Run(ctx) })
	}
	work.Go(func() { a.keepCheckingIn(ctx) })
	work.Go(func() { a.watchLessees(ctx) })
	defer context.AfterFunc(ctx, a.node.Throttle.Lift)() // the last packs and checkpoints have little time
	work.Go(func() { a.passEndsOn(ctx) })
	work.Go(func() { a.newStopper().Run(ctx) })
	work.Go(func() { a.steward.Watch(ctx, a.node.Woke) })
	served := make(chan error, 1)
	go func() {
		served <- a.node.Serve(serving)
		cancel()
	}()
	a.log.Info("agent runs", "id", a.node.ID(), "class", a.Identity().Caller().Class, "address", a.Address())
	select {
	case <-ctx.Done():
	case <-a.departed:
		cancel()
	}
	units.Wait()
	work.Wait()
	stopServing()
	return <-served
}

// learn takes over what another steward of a shard has of it, and returns what that one knows beside its records.
func (a *Agent) learn(ctx context.Context, shard jobs.ShardID, from peer.Member) (*gridv1.NotesReply, error) {
	if err := a.node.Learn(ctx, shard, from); err != nil {
		return nil, err
	}
	conn, err := a.node.Dialer.Conn(from.Address, from.ID)
	if err != nil {
		return nil, err
	}
	return steward.NotesOf(ctx, conn, shard)
}

// tellSteward has an exchange with another steward of a shard.
func (a *Agent) tellSteward(ctx context.Context, to peer.Member, req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	return a.node.Ask(ctx, to, gridv1.NewStewardClient, gridv1.StewardClient.Exchange, req)
}

func (a *Agent) askForSummary(ctx context.Context, from peer.Member, req *gridv1.SummaryRequest) (*gridv1.SummaryReply, error) {
	return a.node.Ask(ctx, from, gridv1.NewStewardClient, gridv1.StewardClient.Summary, req)
}

// Close releases everything. Twice is harmless.
func (a *Agent) Close() error {
	a.steward.Close()
	err := errors.Join(a.node.Close(), exporter.Close(a.o.Metrics))
	if a.folder != nil {
		err = errors.Join(err, a.folder.Close())
	}
	return err
}

func (a *Agent) onWake(job jobs.JobID) {
	if a.worker != nil {
		a.worker.Wake(job)
	}
}

func (a *Agent) onChange(c records.Change) {
	a.progress.forget(c.Job)
	if c.Scope.Reports || c.Archived {
		return
	}
	if c.Fresh {
		a.steward.Seeded(c.Job)
	}
	a.onWake(c.Job) // the worker looks which jobs live, at once
	if !c.Control.IsZero() {
		a.wakeStopper()
		a.onEnd(c)
	}
	if !c.Ended.IsZero() {
		a.onEnd(c)
		a.over(c.Job)
	}
}

func (a *Agent) onMembers() {
	a.onPoolChange()
	await.Wake(a.departures)
}

// watchLessees ends the leases of agents that left gossip and do not answer a dial: gossip alone decides
// nothing.
func (a *Agent) watchLessees(ctx context.Context) {
	last := map[jobs.AgentID]peer.Member{}
	for await.Next(ctx, a.departures) {
		now := map[jobs.AgentID]peer.Member{}
		for _, m := range a.node.Members() {
			now[m.ID] = m
		}
		lessees := a.steward.Lessees()
		for id, m := range last {
			if _, here := now[id]; !here && lessees[id] && !a.answers(ctx, m) && ctx.Err() == nil {
				a.log.Info("an agent is gone, its leases end", "agent", id)
				a.steward.Lost(id)
			}
		}
		last = now
	}
}

func (a *Agent) answers(ctx context.Context, m peer.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, lostDial)
	defer cancel()
	_, err := a.node.Ask(ctx, m, gridv1.NewMembersClient, gridv1.MembersClient.List, &gridv1.ListRequest{})
	return err == nil
}
