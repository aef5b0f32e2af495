package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/shirou/gopsutil/v3/mem"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/internal/doctor"
	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/local"
	"idlegrid/agent/internal/power"
	"idlegrid/agent/internal/updater"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program/exporter"
	"idlegrid/agent/service"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/tools"
)

// An agent that could not begin anew for want of others, such as at home weeks after its certificate has ended, waits for
// startSoon, and longer each time, up to startLate: to try is work, and may be on battery.
const (
	startSoon = 10 * time.Second
	startLate = 10 * time.Minute
)

// daemon runs an agent through its machine's sleep, and restarts it when its node must be reopened.
type daemon struct {
	flags runFlags
	class peer.Class
	log   *slog.Logger

	pool  *executor.Pool
	side  *side
	agent *agent.Agent // nil: none is ready

	running      atomic.Pointer[agent.Agent]            // agent, while it runs
	passedChecks atomic.Pointer[executor.SandboxChecks] // nil until the self-test of real jobs has passed
	noexec       atomic.Bool                            // of the state folder, when that test last ran
}

// unlessEnded returns why a start failed, which is for the log alone where it was given up: the agent is to stop, or the
// machine to sleep.
func (d *daemon) unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	d.log.Info("startup was cancelled", "err", err)
	return nil
}

// start makes an agent that is ready to run. When ctx ends it waits for no others any more.
func (d *daemon) start(ctx context.Context) error {
	f := d.flags
	memory, err := mem.VirtualMemory()
	if err != nil {
		return fmt.Errorf("read the size of this machine's memory: %w", err)
	}
	network, err := node.Listen(f.listen)
	if err != nil {
		return err
	}
	page, err := d.listenForMetrics()
	if err != nil {
		return errors.Join(err, network.Listener.Close(), network.Packets.Close())
	}
	d.pool = executor.NewPool(executor.Options{
		Slots: f.cores, Cache: filepath.Join(f.state, cacheFolder), Log: d.log,
		Environments: filepath.Join(f.state, environmentsFolder), Scratch: filepath.Join(f.state, workFolder),
		Background: d.class != peer.AlwaysOn, // there is no owner to be noticed by
	})
	d.side = newSide(f, d.class != peer.AlwaysOn, d.pool, d.log)
	monitor := d.newMonitor(ctx)
	d.agent, err = agent.New(ctx, agent.Options{
		State: f.state, Network: network, Advertise: f.advertise, Join: f.join, Cores: f.cores, Quota: int64(f.diskGiB) << 30, Free: spare(f.state), RepairRate: int64(f.repairKiB) << 10,
		Lease: f.lease, Runner: d.pool, Runtime: executor.Runtime(), Overhead: d.pool.Overhead, Owner: d.side.sees(d.pool), Hooks: d.side.hooks(func() *agent.Agent { return d.agent }),
		Memory: memory.Total, Native: monitor.Native, SandboxChecks: monitor.SandboxChecks, WatchProblems: monitor.Run, Updater: updaterOf(f.state), Metrics: page, Log: d.log,
		InstalledPrograms: tools.Installed,
	})
	if err == nil {
		monitor.Node = d.agent.Node()
		if err = d.side.attach(d.agent, f, d.class, d.pool, d.log); err != nil {
			err = errors.Join(err, d.agent.Close())
		}
	}
	if err != nil {
		err = errors.Join(err, d.side.close())
		d.pool.Close()
		d.agent = nil
	}
	return err
}

// updaterOf returns the updater of a packaged agent. It serves only the service's state folder.
func updaterOf(state string) agent.Updater {
	if installation, ok := updater.Locate(); ok && local.IsService(state) {
		return installation
	}
	return agent.Updater{}
}

// newMonitor returns the monitor of this machine's problems, without its Node. The agent shares its self-tests.
func (d *daemon) newMonitor(ctx context.Context) *doctor.Monitor {
	f := d.flags
	m := &doctor.Monitor{
		State: f.state, Root: f.root, Power: power.System{Bus: f.bus}, Free: spare(f.state), Native: d.testSandbox(ctx), SandboxChecks: d.testJobs(ctx),
	}
	if d.class != peer.AlwaysOn {
		m.Policy = policy.Open(policy.DefaultPaths(f.state).WithoutOwner())
	}
	return m
}

// listenForMetrics opens the page for Prometheus, if there is to be one.
func (d *daemon) listenForMetrics() (net.Listener, error) {
	if d.flags.metrics == "" {
		return nil, nil
	}
	l, err := exporter.Listen(d.flags.metrics)
	if err == nil && d.class != peer.AlwaysOn && !l.Addr().(*net.TCPAddr).IP.IsLoopback() {
		d.log.Warn("other machines can read this agent's metrics, which tell on which days this PC was used", "address", l.Addr(),
			"hint", "use a loopback address for --metrics, or restrict it to Prometheus with a firewall")
	}
	return l, err
}

// run runs the agent until ctx ends, through the nights of a PC; a server has none.
func (d *daemon) run(ctx context.Context) error {
	if d.class == peer.AlwaysOn {
		return d.once(ctx)
	}
	watch := func(ctx context.Context, handle service.Handler) error {
		return service.Watch(ctx, d.flags.bus, d.log, handle)
	}
	return throughSleep(ctx, d.log, watch, d)
}

// sleeper returns the running agent, or nil while none runs.
func (d *daemon) sleeper() sleeper {
	if a := d.running.Load(); a != nil {
		return a
	}
	return nil
}

// once runs the agent until ctx ends, and restarts it if its records are damaged or it cannot rejoin the pool.
func (d *daemon) once(ctx context.Context) error {
	retry := backoff.Doubling{First: startSoon, Max: startLate}
	for {
		for wait := retry.First; d.agent == nil; wait = retry.Next(wait) {
			err := d.start(ctx)
			if err == nil {
				break
			}
			if ctx.Err() != nil || jobs.KindOf(err) != jobs.Unavailable {
				return d.unlessEnded(ctx, err)
			}
			if errors.Is(err, identity.ErrClock) { // The coordinator answers, and the clock may be corrected at any moment.
				wait = retry.First
			}
			d.log.Warn("cannot restart yet", "err", err, "again_in", wait)
			await.Sleep(ctx, wait)
		}
		d.side.serve(d.log)
		d.running.Store(d.agent)
		restart, err := d.agent.Node().WhileHere(ctx, d.agent.Run)
		d.running.Store(nil)
		err = errors.Join(err, d.side.close(), d.agent.Close())
		d.pool.Close()
		d.agent = nil
		if err != nil || !restart {
			return err
		}
	}
}
