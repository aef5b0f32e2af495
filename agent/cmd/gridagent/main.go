// Command gridagent is the service that runs on a PC or server of the grid.
package main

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
	"time"

	"github.com/shirou/gopsutil/v3/mem"
	"github.com/spf13/cobra"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/steward"
	"idlegrid/agent/program"
	"idlegrid/agent/program/exporter"
	"idlegrid/agent/service"
	"idlegrid/jobs"
)

func main() {
	executor.Main()
	os.Exit(run())
}

// run runs a command and returns the exit code.
func run() int {
	root := &cobra.Command{
		Use:   "gridagent",
		Short: "Run work units of the grid on this machine",
	}
	root.AddCommand(newJoin(), newRun(), newStatus(), newDoctor(), newLeave(), newSessionHelper())
	root.AddCommand(agentService().Commands()...)
	root.AddCommand(newOwner()...)
	root.AddCommand(installerCommands()...)
	return program.Main(root)
}

type runFlags struct {
	state, listen, advertise string
	metrics                  string
	join                     []string
	root, bus                string // where signals are looked for
	cores, diskGiB           int
	native                   bool
	repairKiB                int
	lease                    steward.Lease
}

func newRun() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:     "run",
		Short:   "Run the agent until it is stopped",
		Example: "  gridagent run --cores 4",
		Args:    cobra.NoArgs,
	}
	state, log, join := program.StateFlag(cmd, "agent"), program.LogFlags(cmd), program.JoinFlag(cmd)
	program.ConfigFlag(cmd)
	cmd.Flags().StringVar(&f.listen, "listen", fmt.Sprintf(":%d", node.DefaultPort), "host:port for TCP and UDP; port 0 lets the system choose")
	cmd.Flags().StringVar(&f.advertise, "advertise", "", "IP:port that others reach this agent at (default: where it listens)")
	cmd.Flags().StringVar(&f.metrics, "metrics", "", "host:port for Prometheus metrics over plain HTTP, such as 127.0.0.1:9746 (default: none)")
	cmd.Flags().IntVar(&f.repairKiB, "repair-kib", node.RepairRate>>10, "maximum KiB/s for repairing replicas")
	cmd.Flags().IntVar(&f.diskGiB, "disk-gib", 20, "maximum GiB of disk for programs, inputs and results")
	cmd.Flags().IntVar(&f.cores, "cores", runtime.NumCPU(), "cores that units may use")
	cmd.Flags().BoolVar(&f.native, "native", false, "run native jobs in a sandbox, on an always-on agent; PCs use the policy key native")
	cmd.Flags().DurationVar(&f.lease.Period, "lease-period", steward.DefaultPeriod, "heartbeat interval for leases; the same on all agents")
	cmd.Flags().DurationVar(&f.lease.TTL, "lease-ttl", steward.DefaultTTL, "how long a lease lasts after its last heartbeat, at least three periods; the same on all agents")
	cmd.Flags().StringVar(&f.root, "signals-root", "", "folder with proc, sys and dev to look for signals in, for tests")
	cmd.Flags().StringVar(&f.bus, "signals-bus", "", "address of the system's D-Bus, for tests")
	for _, hidden := range []string{"signals-root", "signals-bus"} {
		if err := cmd.Flags().MarkHidden(hidden); err != nil {
			panic(err) // there is no such flag
		}
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		logger, err := log()
		if err != nil {
			return err
		}
		if f.cores < 1 || f.cores > 1024 {
			return jobs.Errorf(jobs.Invalid, "--cores %d: expected 1 to 1024", f.cores)
		}
		if f.repairKiB < 1 || f.repairKiB > 1<<20 {
			return jobs.Errorf(jobs.Invalid, "--repair-kib %d: expected 1 to %d", f.repairKiB, 1<<20)
		}
		if f.diskGiB < 1 || f.diskGiB > 1<<20 {
			return jobs.Errorf(jobs.Invalid, "--disk-gib %d: expected 1 to %d", f.diskGiB, 1<<20)
		}
		if f.lease.Period <= 0 || f.lease.TTL <= 0 {
			return jobs.Errorf(jobs.Invalid, "--lease-period %s, --lease-ttl %s: expected times above zero", f.lease.Period, f.lease.TTL)
		}
		if err := f.lease.Validate(); err != nil {
			return err
		}
		peers, err := join()
		if err != nil {
			return err
		}
		f.state, f.join = *state, peers
		class, err := node.ClassOf(f.state)
		if err == nil {
			err = service.MayRun(f.state)
		}
		if err != nil {
			return err
		}
		if f.native && class != peer.AlwaysOn {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--native is for always-on agents, and this one has the class %s", class),
				"set native: true in this PC's policy")
		}
		d := &daemon{flags: f, class: class, log: logger}
		if err := d.start(cmd.Context()); err != nil {
			return d.unlessEnded(cmd.Context(), err)
		}
		return service.Announce(cmd.Context(), d.run)
	}
	return cmd
}

// An agent that could not begin anew for want of others, such as at home weeks after its certificate has ended, waits for
// startSoon, and longer each time, up to startLate: to try is work, and may be on battery.
const (
	startSoon = 10 * time.Second
	startLate = 10 * time.Minute
)

// daemon is an agent that begins anew after each night, and when the machine has another address.
type daemon struct {
	flags runFlags
	class peer.Class
	log   *slog.Logger

	pool  *executor.Pool
	side  *side
	agent *agent.Agent // nil: none is ready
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
	d.agent, err = agent.New(ctx, agent.Options{
		State: f.state, Network: network, Advertise: f.advertise, Join: f.join, Cores: f.cores, Quota: int64(f.diskGiB) << 30, Free: spare(f.state), RepairRate: int64(f.repairKiB) << 10,
		Lease: f.lease, Runner: d.pool, Runtime: executor.Runtime(), Overhead: d.pool.Overhead, Owner: d.side.sees(d.pool), Hooks: d.side.hooks(func() *agent.Agent { return d.agent }),
		Memory: memory.Total, Native: d.testSandbox(ctx), Metrics: page, Log: d.log,
	})
	if err == nil {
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

// testSandbox returns agent.Options.Native. The self-test runs once: now if native jobs are allowed, else when a PC's policy
// first allows them.
func (d *daemon) testSandbox(ctx context.Context) func() error {
	owned, pool := d.class != peer.AlwaysOn, d.pool
	if !owned && !d.flags.native {
		return nil
	}
	selfTest := sync.OnceValue(func() error { return pool.CheckNative(context.WithoutCancel(ctx), owned) })
	if p, _ := d.side.policy.Policy(); !owned || p != nil && p.Native { // Status shows an invalid policy.
		if err := selfTest(); err != nil {
			d.log.Error("the sandbox self-test failed; native jobs are declined", "err", err, "hint", jobs.HintOf(err))
		}
	}
	return selfTest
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
	watch := func(ctx context.Context, handle service.Handler) error { return service.Watch(ctx, d.log, handle) }
	return throughSleep(ctx, d.log, watch, d.once)
}

// once runs the agent until ctx ends, and anew wherever the machine's network moves it.
func (d *daemon) once(ctx context.Context) error {
	for {
		for wait := startSoon; d.agent == nil; wait = min(2*wait, startLate) {
			err := d.start(ctx)
			if err == nil {
				break
			}
			if ctx.Err() != nil || jobs.KindOf(err) != jobs.Unavailable {
				return d.unlessEnded(ctx, err)
			}
			d.log.Warn("cannot restart yet", "err", err, "again_in", wait)
			select {
			case <-ctx.Done():
			case <-time.After(wait):
			}
		}
		d.side.serve(d.log)
		moved, err := d.agent.Node().WhileHere(ctx, d.agent.Run)
		err = errors.Join(err, d.side.close(), d.agent.Close())
		d.pool.Close()
		d.agent = nil
		if err != nil || !moved {
			return err
		}
	}
}
