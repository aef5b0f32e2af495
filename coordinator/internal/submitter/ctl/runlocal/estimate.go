package runlocal

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"idlegrid/agent/executor"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/estimate"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	gridv1 "idlegrid/proto/grid/v1"
)

type estimateOptions struct {
	source    load.Source
	samples   uint64 // 0: as many as the estimate needs
	budget    time.Duration
	cores     int
	poolCores int // 0: ask the grid
}

// NewEstimateCommand returns gridctl estimate.
func NewEstimateCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o estimateOptions
	cmd := &cobra.Command{
		Use:   "estimate job.yaml",
		Short: "Predict a job's CPU-hours, memory, duration and cost",
		Long: "estimate runs a sample of a job's units on this machine and scales the measurements to the whole job. It submits\n" +
			"nothing and keeps no results. It runs at least three units, and more until the estimate is stable or --time is up.\n\n" +
			"The finish time assumes that every core the pool offers now can run the job, is as fast as this machine, and has\n" +
			"no other work. Transfers, interruptions and the combine step are not included.\n\n" +
			"The energy assumes that PCs are kept awake as long for each CPU-hour as for all jobs of the last seven days.",
		Example: "  gridctl estimate job.yaml\n  gridctl estimate job.yaml --samples 20 --pool-cores 800",
		RunE:    func(cmd *cobra.Command, _ []string) error { return runEstimate(cmd.Context(), con, login, o) },
	}
	o.source.AddFileFlags(cmd)
	cmdline.OutputFlag(cmd, &con.Format)
	f := cmd.Flags()
	f.Uint64Var(&o.samples, "samples", 0, "run exactly this many units (default: as many as needed)")
	f.DurationVar(&o.budget, "time", time.Minute, "start no more units after this time")
	f.IntVar(&o.cores, "cores", runtime.NumCPU(), "cores to use on this machine")
	f.IntVar(&o.poolCores, "pool-cores", 0, "assume a pool with this many cores (default: those offered now)")
	return cmd
}

func (o *estimateOptions) check(m *manifest.Manifest) error {
	switch {
	case o.cores < 1 || o.cores > maxCores:
		return jobs.Errorf(jobs.Invalid, "--cores %d: expected 1 to %d", o.cores, maxCores)
	case o.budget < 0:
		return jobs.Errorf(jobs.Invalid, "--time %s: expected 0 or more", o.budget)
	case o.poolCores != 0 && o.poolCores < m.UnitCores():
		return jobs.Errorf(jobs.Invalid, "--pool-cores %d: one unit needs %s", o.poolCores, program.Count(m.UnitCores(), "core"))
	}
	o.cores = max(o.cores, m.UnitCores())
	return m.Supported()
}

func runEstimate(ctx context.Context, con *console.Console, login *logins.Login, o estimateOptions) error {
	loaded, err := load.Build(ctx, con, login, o.source, draft.RunHere)
	if err != nil {
		return err
	}
	m := loaded.Build.Manifest
	if err := o.check(m); err != nil {
		return err
	}
	sample, err := sampleUnits(ctx, con, loaded, o)
	if err != nil {
		return cmdline.WithCause(ctx, err)
	}
	defaults, err := admission.DefaultConfig()
	if err != nil {
		return err
	}
	pool := poolFacts{prices: defaults.Costs, pricesAreDefaults: true}
	if err := login.WithConn(ctx, func(g *connection.Conn) error { return pool.ask(ctx, g, m) }); err != nil {
		con.Infof("using default prices: %s", err.Error())
	}
	if o.poolCores > 0 {
		pool.slots = o.poolCores / m.UnitCores()
	}
	warnAboutLimits(con, m, sample)
	return con.Show(newEstimateView(m, sample, pool).data())
}

// poolFacts is what an estimate assumes about the grid.
type poolFacts struct {
	slots             int // units that can run at once
	prices            costs.Settings
	pricesAreDefaults bool
	awakePerCPU       *float64 // hours for which PCs were recently kept awake for each CPU-hour; nil: unknown
}

// ask fills in what the grid reports, and leaves the rest unchanged after an error.
func (pool *poolFacts) ask(ctx context.Context, g *connection.Conn, m *manifest.Manifest) error {
	group, err := preflight.GroupOf(ctx, g, m)
	if err != nil {
		return err
	}
	for _, member := range g.Members() {
		isMember := func(machine *gridv1.GroupMachine) bool {
			return jobs.AgentID(jobs.DigestOf(machine.GetPublicKey())) == member.ID
		}
		if !member.Draining && (group == nil || slices.ContainsFunc(group.GetMachines(), isMember)) {
			pool.slots += member.Cores / m.UnitCores()
		}
	}
	reply, err := g.Accounts(ctx, time.Now().Add(-time.Minute), time.Now())
	if err != nil {
		return err
	}
	return pool.readAccounts(reply)
}

func (pool *poolFacts) readAccounts(reply *gridv1.AccountsReply) error {
	prices, err := costs.FromProto(reply.GetCosts())
	if err != nil {
		return err
	}
	if ratio := reply.GetAwakePerCpu(); ratio < 0 || math.IsNaN(ratio) || math.IsInf(ratio, 0) {
		return jobs.Errorf(jobs.Invalid, "the coordinator reports %v hours awake for each CPU-hour", ratio)
	}
	pool.prices, pool.pricesAreDefaults, pool.awakePerCPU = prices, false, reply.AwakePerCpu
	return nil
}

func warnAboutLimits(con *console.Console, m *manifest.Manifest, s *estimate.Sample) {
	switch {
	case s.Longest <= m.Timeout/2:
	case m.TimeoutIsDefault:
		con.Warnf("a unit used more than half of the longest timeout, and may exceed it on a slower PC; use smaller units")
	default:
		con.Warnf("a unit used more than half of its timeout, and may exceed it on a slower PC; raise timeout")
	}
	switch {
	case s.PeakMemory <= m.Memory/10*9:
	case m.MemoryGrows():
		con.Notify(notice.Hintf("units start with %s and restart if they need more; set memory above the peak to avoid that", console.Bytes(m.Memory)))
	default:
		con.Warnf("a unit used more than 90 %% of its memory limit; raise memory")
	}
}

// sampler runs the sample. Every unit that it starts runs to its end, since dropping the slow ones would bias the estimate.
type sampler struct {
	estimateOptions
	local *localJob
	pool  *executor.Pool
	begun time.Time

	mu      sync.Mutex // guards the fields below
	started uint64
	sample  estimate.Sample
}

func sampleUnits(ctx context.Context, con *console.Console, loaded *load.Built, o estimateOptions) (_ *estimate.Sample, err error) {
	job, err := newLocalJob(ctx, loaded)
	if err != nil {
		return nil, err
	}
	pool, closePool, err := local.NewPool(o.cores, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closePool()) }()
	con.Infof("running a sample of the units on this machine")
	if err := pool.Prepare(ctx, job.Staged.Program); err != nil {
		return nil, err
	}
	s := &sampler{estimateOptions: o, local: job, pool: pool, begun: time.Now(), sample: estimate.Sample{Units: job.manifest.Units}}
	group, ctx := errgroup.WithContext(ctx)
	for range o.cores / job.manifest.UnitCores() {
		group.Go(func() error {
			for n, ok := s.next(); ok; n, ok = s.next() {
				if err := s.measure(ctx, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return &s.sample, group.Wait()
}

func (s *sampler) next() (unit uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	more := s.started < s.samples || s.samples == 0 && s.sample.NeedsMore(s.started, time.Since(s.begun), s.budget)
	if !more || s.started == s.sample.Units {
		return 0, false
	}
	s.started++
	return estimate.Order(s.sample.Units)(s.started - 1), true
}

func (s *sampler) measure(ctx context.Context, n uint64) (err error) {
	unit, release, err := s.local.Unit(ctx, n)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	unit.Spool = true
	ran, err := s.pool.Run(ctx, s.local.Staged.Program, unit)
	ran.Spooled.Release()
	if err != nil {
		return fmt.Errorf("run unit %d: %w", n, err)
	}
	if ran.Failure.Failed() {
		return jobs.WithHint(cmdline.Incomplete(fmt.Errorf("unit %d failed: %s", n, ran.Failure)),
			"gridctl run %s --unit %d shows its output", s.source.Arguments(), n)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sample.Add(ran.Times, ran.Memory)
	return nil
}
