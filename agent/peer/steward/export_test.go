package steward

import (
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// SteadyAfter is for the simulation, which needs its own package because the worker's packages import this one.
const SteadyAfter = steadyAfter

// SimulatedSteward is a lender and its ledger, without goroutines or a clock.
type SimulatedSteward struct{ table *table }

func NewSimulatedSteward(t *testing.T, m *manifest.Manifest) SimulatedSteward {
	b := newTable(t, m.Units, m.Bundle)
	b.m, b.l = m, nil
	return SimulatedSteward{b}
}

// Restart forgets everything but the records.
func (s SimulatedSteward) Restart() { s.table.l = nil }

// RecordSuccess adds a report to the ledger.
func (s SimulatedSteward) RecordSuccess(who int, bundle uint64, took time.Duration) {
	s.table.unitTime = took
	s.table.done(who, bundle)
}

// SimulatedAgent returns the ID of a numbered agent.
func SimulatedAgent(who int) jobs.AgentID { return agent(who) }

func (s SimulatedSteward) Exchange(who int, req *gridv1.ExchangeRequest, now time.Time) *gridv1.ExchangeReply {
	b := s.table
	if b.now = now; b.l == nil {
		b.l = newLender(b.m, 0, now.Add(Lease{}.OrDefault().listen()), DefaultTTL)
	}
	ask, err := askFromProto(agent(who), req, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	a := b.l.exchange(ask, b.led, now)
	return &gridv1.ExchangeReply{
		Lend: runsToProto(a.lend), Drop: runsToProto(a.drop), Copies: runsToProto(a.copies), Contested: a.contested, Backstops: a.backstops,
		Open: b.l.unfinishedUnits(b.led, now), AgainMs: uint32(DefaultPeriod.Milliseconds()),
	}
}
