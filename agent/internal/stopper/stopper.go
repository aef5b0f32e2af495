// Package stopper fails the stopped units that no worker reports.
//
// A record.Stop is only a request, because reports alone decide a unit's status. A worker that has the unit reports it with its
// output. But the unit may be waiting, its job may be held, or its lessee may be out of reach or faulty. So three agents
// of each shard report such units without running them. They are its stewards, except that they must know Stop records and
// belong to the job's group.
//
// The steward that grants the leases reports a unit as soon as it has no lessee. Otherwise the first of the three waits 90 s, which
// gives the lessee time to sync the record and to upload its output. The second and third wait twice and three times as long.
// A needless report is harmless: a success overrides it, and ledgers prefer a report with output.
package stopper

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	lesseeTimeout = 90 * time.Second
	// activeInterval spaces the checks while this agent waits to report a unit, and idleInterval while it only might have to.
	activeInterval = 2 * time.Second
	idleInterval   = 30 * time.Second
)

// Options are the dependencies of a Stopper.
type Options struct {
	Store   *records.Store
	Self    jobs.AgentID
	Members func() []peer.Member
	// Changed signals that the store may have a new Stop record.
	Changed <-chan struct{}
	// IsUnleased reports whether this agent grants a shard's leases, and knows that a bundle has no lessee.
	IsUnleased func(shard jobs.ShardID, bundle uint64) bool
	// Publish signs a report, stores it, and sends it to the shard's stewards.
	Publish func(context.Context, *record.Report) error
	Log     *slog.Logger
}

// Stopper reports stopped units.
type Stopper struct {
	o     Options
	units map[jobs.JobID]map[uint64]*stoppedUnit // of live jobs; only Run uses it
}

type stoppedUnit struct {
	seenAt time.Time
	closed bool // remembered, so that the ledger can be unloaded
}

// New returns a Stopper, which does nothing until Run is called.
func New(o Options) *Stopper { return &Stopper{o: o} }

// Run works until ctx ends. It sets no timer while no live job has a Stop record.
func (s *Stopper) Run(ctx context.Context) {
	for {
		var next <-chan time.Time
		if waiting := s.check(ctx, time.Now()); waiting {
			next = time.After(activeInterval)
		} else if len(s.units) > 0 {
			next = time.After(idleInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.o.Changed:
		case <-next:
		}
	}
}

// check reports the units that are due, and returns whether others will be.
func (s *Stopper) check(ctx context.Context, now time.Time) (waiting bool) {
	for job, shards := range s.unsettledUnits(now) {
		for number, units := range shards {
			shard := jobs.ShardID{Job: job.ID, Shard: number}
			due, more, err := s.dueUnits(job, shard, units, now)
			if err == nil {
				err = s.report(ctx, job, number, due)
			}
			if err != nil && ctx.Err() == nil {
				s.o.Log.Warn("cannot report stopped units; will retry", "shard", shard, "err", err)
			}
			waiting = waiting || more
		}
	}
	return waiting
}

// unsettledUnits updates s.units from the store, and returns the units that may be open, by job and shard.
func (s *Stopper) unsettledUnits(now time.Time) map[records.Job]map[uint32][]uint64 {
	unsettled, previous := map[records.Job]map[uint32][]uint64{}, s.units
	s.units = map[jobs.JobID]map[uint64]*stoppedUnit{}
	for _, job := range s.o.Store.RunnableJobs() {
		if len(job.StoppedUnits()) == 0 {
			continue
		}
		known, byShard := previous[job.ID], map[uint32][]uint64{}
		if known == nil {
			known = map[uint64]*stoppedUnit{}
		}
		for _, unit := range job.StoppedUnits() {
			if known[unit] == nil {
				known[unit] = &stoppedUnit{seenAt: now}
			}
			if shard := job.Manifest.ShardOf(job.Manifest.BundleOf(unit)); !known[unit].closed {
				byShard[shard] = append(byShard[shard], unit)
			}
		}
		s.units[job.ID], unsettled[job] = known, byShard
	}
	return unsettled
}

// dueUnits returns those of a shard's stopped units that this agent should report now, and whether it waits for others.
func (s *Stopper) dueUnits(job records.Job, shard jobs.ShardID, units []uint64, now time.Time) (due []uint64, waiting bool, err error) {
	rank := slices.IndexFunc(job.StopReporters(shard.Shard, s.o.Members()), func(m peer.Member) bool { return m.ID == s.o.Self })
	known := s.units[job.ID]
	if rank < 0 {
		for _, unit := range units {
			known[unit].seenAt = now // If this agent moves up later, it needs time to receive the shard's reports.
		}
		return nil, false, nil
	}
	closed := make([]bool, len(units))
	err = s.o.Store.WithLedger(shard, func(l *ledger.Ledger) {
		for i, unit := range units {
			closed[i] = l.Unit(unit, now).Status != ledger.Open
		}
	})
	if err != nil {
		return nil, false, err
	}
	for i, unit := range units {
		known[unit].closed = closed[i]
		switch {
		case closed[i]:
		case now.Sub(known[unit].seenAt) >= time.Duration(rank+1)*lesseeTimeout, s.o.IsUnleased(shard, job.Manifest.BundleOf(unit)):
			due = append(due, unit)
		default:
			waiting = true
		}
	}
	return due, waiting, nil
}

func (s *Stopper) report(ctx context.Context, job records.Job, shard uint32, units []uint64) error {
	for part := range slices.Chunk(units, record.MaxReportBundles/int(job.Manifest.Retries+1)) {
		report := &record.Report{
			Job: job.ID, Shard: shard, Author: s.o.Self, Hour: record.HourOf(time.Now()),
			Runtime: "none", Platform: runtime.GOOS + "/" + runtime.GOARCH,
		}
		for _, unit := range part {
			report.Bundles = append(report.Bundles, ledger.StopWithoutRun(job.Manifest, unit, 0))
		}
		ledger.MakeStopsFinal(report, job.Manifest)
		if err := s.o.Publish(ctx, report); err != nil {
			return err
		}
	}
	return nil
}
