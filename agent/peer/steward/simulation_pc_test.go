package steward_test

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// simPC connects the packages that make an agent's decisions. It replaces only the worker's goroutines and the executor.
type simPC struct {
	sim        *simulation
	number     int
	speed      uint32
	side       int       // of a partition
	inUse      bool      // by its owner
	giveBackAt time.Time // until then, frozen units keep their leases
	steward    steward.SimulatedSteward
	records    map[*simResult]bool

	leases   *lease.Table
	link     *link.Link
	copies   map[*lease.Bundle]bool // granted as such
	runs     []*simRun
	unitTime time.Duration
}

// simRun is a run with its true state.
type simRun struct {
	*lease.Run
	pc        *simPC
	unit      uint64
	work      time.Duration // at the typical speed
	keptWork  time.Duration // its work when it was last parked
	copy      bool
	cancelled bool
}

type simResult struct {
	pc   int
	unit uint64
	took time.Duration
}

// restart loses the PC's runs and leases.
func (p *simPC) restart() {
	stewards := link.NewStewards(link.Options{Members: func() []peer.Member { return p.sim.members }, Log: slog.New(slog.DiscardHandler)})
	p.link = stewards.New(jobs.ShardID{}, p.sim.job)
	p.leases, p.runs = lease.NewTable(p.sim.job, 0, func(uint64) { p.link.MarkChanged() }), nil
	p.copies = map[*lease.Bundle]bool{}
	p.steward.Restart()
}

// compute advances the PC's runs by one tick.
func (p *simPC) compute() {
	now := p.sim.now
	for _, r := range p.runs {
		if !r.Frozen() {
			r.work += simTick * time.Duration(p.speed) / 1000
		}
		if r.SetFrozen(p.inUse, now); r.Current().Bundle.Kept() {
			r.keptWork = r.work
		}
		r.Observe(lease.Sample{ExecutingSince: r.Started, CPU: r.work}, now)
		p.leases.UnparkIfThawed(r.Run)
	}
	p.removeEndedRuns()
}

func (p *simPC) removeEndedRuns() {
	p.runs = slices.DeleteFunc(p.runs, func(r *simRun) bool {
		switch u := r.Current(); {
		case r.cancelled:
			p.leases.Requeue(u)
		case r.work >= p.sim.lengths[r.unit]:
			p.unitTime = r.work * 1000 / time.Duration(p.speed)
			p.sim.addResult(&simResult{p.number, r.unit, p.unitTime})
			p.leases.Finish(u, false)
			p.leases.Reported(u.Bundle, 1)
		default:
			return false
		}
		p.leases.End(r.Run)
		return true
	})
}

// decide carries out the scheduler's plan, and plans again whenever the leases have changed.
func (p *simPC) decide() {
	now := p.sim.now
	plan, released := schedule.Decide(p.view()), 0
	for _, r := range plan.Releases {
		released += p.leases.Release(r.Selector, r.Reason, now)
	}
	if p.removeEndedRuns(); released > 0 {
		p.decide()
		return
	}
	for range plan.Starts {
		r := &simRun{pc: p}
		r.Run = p.leases.Start(1, func(error) { r.cancelled = true }, now)
		r.unit, r.copy, p.runs = r.Current().Number, p.copies[r.Current().Bundle], append(p.runs, r)
		p.sim.logf("PC %d starts unit %d; copy: %v", p.number, r.unit, r.copy)
	}
	for _, e := range plan.Exchanges {
		if p.exchange(e); p.leases.Queued() > 0 {
			p.decide()
		}
	}
}

func (p *simPC) view() schedule.View {
	demand, held := schedule.Demand{Cores: 1, Memory: 1, Time: p.unitTime}, p.leases.Held()
	giveBack := p.inUse && !p.sim.now.Before(p.giveBackAt)
	v := schedule.View{
		Now: p.sim.now, Machine: schedule.Machine{Capacity: schedule.Resources{Slots: 2}, GiveBack: giveBack, KeepFrozen: 12 * time.Hour},
		Shards: []schedule.Shard{{
			Job: schedule.Job{Demand: demand, Program: schedule.Ready}, Link: p.link.Status(held > 0, p.sim.now),
			Held: held, Queued: p.leases.Queued(), NextIsCopy: p.leases.NextIsCopy(),
		}},
	}
	if !p.inUse {
		v.Machine.Offered = v.Machine.Capacity
	}
	for _, r := range p.runs {
		b := r.Current().Bundle
		v.Runs = append(v.Runs, schedule.Run{
			Bundle: b.Number, Demand: demand, Started: r.Started, FrozenAt: r.FrozenAt(), ParkedAt: b.ParkedAt(), IsCopy: b.IsCopy(),
		})
	}
	return v
}

func (p *simPC) exchange(e schedule.Exchange) {
	now := p.sim.now
	to, _ := p.link.Begin(e.Slots > 0, now)
	reply := p.sim.call(p, to, &gridv1.ExchangeRequest{
		Held: p.leases.HeldRuns(), Progress: p.leases.Progress(now), NotStarted: len(p.runs) == 0,
		Slots: uint32(e.Slots), CopySlots: uint32(e.CopySlots), Speed: p.speed, UnitUs: uint64(p.unitTime.Microseconds()),
	})
	if reply == nil {
		p.link.Failed(errors.New("no reply"), p.leases.Held() > 0, now)
		return
	}
	p.link.Answered(reply)
	p.leases.Release(lease.Bundles(lease.Numbers(reply.GetDrop())...), lease.Revoked, now)
	for _, r := range p.runs {
		if r.cancelled {
			p.sim.checkStop(r)
		}
	}
	p.removeEndedRuns()
	accepted := p.leases.Accept(reply.GetLend(), now)
	p.leases.SetCopies(reply.GetCopies(), reply.GetBackstops())
	if p.leases.SetContested(reply.GetContested()) {
		p.link.MarkChanged()
	}
	for _, b := range accepted {
		p.copies[b] = b.IsCopy()
	}
	p.link.Evaluate(reply, link.Effect{GotWork: len(accepted) > 0, Held: p.leases.Held(), CouldRun: !p.inUse}, now)
}
