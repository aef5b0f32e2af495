package steward

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	good    = gridv1.AgentHealth_AGENT_HEALTH_GOOD
	suspect = gridv1.AgentHealth_AGENT_HEALTH_SUSPECT
	faulty  = gridv1.AgentHealth_AGENT_HEALTH_FAULTY
)

// behaviour says how long a unit takes on a PC that starts it at some time into the job, and whether it fails.
type behaviour func(unit uint64, at time.Duration) (takes time.Duration, fails bool)

func works(takes time.Duration) behaviour {
	return func(uint64, time.Duration) (time.Duration, bool) { return takes, false }
}

func failsAfter(takes time.Duration) behaviour {
	return func(uint64, time.Duration) (time.Duration, bool) { return takes, true }
}

func changesAt(when time.Duration, before, after behaviour) behaviour {
	return func(unit uint64, at time.Duration) (time.Duration, bool) {
		if at < when {
			return before(unit, at)
		}
		return after(unit, at)
	}
}

// badInputs fails the units from first to last at once.
func badInputs(first, last uint64, takes time.Duration) behaviour {
	return func(unit uint64, _ time.Duration) (time.Duration, bool) {
		if unit >= first && unit <= last {
			return time.Second, true
		}
		return takes, false
	}
}

// pc is a model of a worker with two slots. It exchanges once a second, and units are bundles.
type pc struct {
	behaviour
	id        int
	running   map[uint64]modelRun
	health    gridv1.AgentHealth
	withheld  time.Duration // in total
	runs      int
	absent    func([]jobs.AgentID) bool // as in Ask
	mayReturn func(jobs.AgentID) bool   // likewise
}

type modelRun struct {
	Run
	ends  time.Time
	fails bool
}

// runPool runs a job on the PCs until it is done. The pool also has some agents that never ask for work.
func (b *table) runPool(behaviours []behaviour, silent int, limit time.Duration) (pcs []*pc, took time.Duration) {
	b.t.Helper()
	for i, behaviour := range behaviours {
		pcs = append(pcs, &pc{behaviour: behaviour, id: i + 1, running: map[uint64]modelRun{}})
	}
	for ; b.led.Counts(b.now).Open > 0; b.after(time.Second) {
		if b.now.Sub(epoch) > limit {
			b.t.Fatalf("not done after %s: %+v", limit, b.led.Counts(b.now))
		}
		for _, p := range pcs {
			b.step(p, len(pcs)+silent)
		}
	}
	return pcs, b.now.Sub(epoch)
}

func (b *table) step(p *pc, poolSize int) {
	b.stepAmong(p, func(but []jobs.AgentID) bool { return others(poolSize)(append(but, agent(p.id))) })
}

func (b *table) stepAmong(p *pc, others func([]jobs.AgentID) bool) {
	ask := Ask{Agent: agent(p.id), Others: others, Absent: p.absent, mayReturn: p.mayReturn}
	for bundle, run := range p.running {
		switch {
		case b.now.Before(run.ends):
			ask.Held = append(ask.Held, run.Run)
			continue
		case run.fails && run.Trial:
			ask.FailedTrials = append(ask.FailedTrials, bundle)
		default:
			b.reportAttempt(p.id, bundle, run.Attempt, run.fails)
		}
		delete(p.running, bundle)
	}
	ask.Slots = uint32(2 - len(p.running))
	answer := b.l.exchange(ask, b.led, b.now)
	if p.health = answer.health; p.health != good {
		p.withheld += time.Second
	}
	for _, run := range answer.lend {
		for bundle := range eachBundle([]Run{run}) {
			takes, fails := p.behaviour(bundle, b.now.Sub(epoch))
			p.running[bundle] = modelRun{Run{First: bundle, Count: 1, Attempt: run.Attempt, Trial: run.Trial}, b.now.Add(takes), fails}
			p.runs++
		}
	}
}

func (b *table) withRetries(retries uint32) *table {
	b.m.Retries, b.m.Timeout, b.m.Expires = retries, 2*time.Hour, epoch.Add(30*24*time.Hour)
	b.led = ledger.New(ledger.TermsOf(jobs.JobID{1}, b.m, 0))
	return b
}

func times(n int, b behaviour, more ...behaviour) []behaviour {
	return append(slices.Repeat([]behaviour{b}, n), more...)
}

func TestFaultyAgentsFailNoUnit(t *testing.T) {
	broken, healthy := failsAfter(0), works(10*time.Second)
	for name, c := range map[string]struct {
		units   uint64
		retries uint32
		pcs     []behaviour
		faulty  int // the first so many end up faulty
	}{
		"one of three is broken":     {100, 2, times(1, broken, healthy, healthy), 1},
		"nine of ten are broken":     {100, 1, times(9, broken, healthy), 9},
		"without retries":            {100, 0, times(9, broken, healthy), 9},
		"the healthy one is busy":    {8, 1, times(3, broken, works(time.Hour)), 3},
		"busy and without retries":   {8, 0, times(3, broken, works(time.Hour)), 3},
		"they fail slowly":           {100, 1, times(3, failsAfter(time.Minute), healthy), 3},
		"four of five break mid-job": {200, 2, times(4, changesAt(time.Minute, healthy, broken), healthy), 4},
		"one is repaired":            {200, 1, times(1, changesAt(time.Minute, broken, healthy), healthy), 0},
		"a single unit":              {1, 1, times(5, broken, healthy), 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTable(t, c.units, 1).withRetries(c.retries)
			pcs, took := b.runPool(c.pcs, 0, 5*time.Hour)
			if counts := b.led.Counts(b.now); counts.Accepted != c.units {
				t.Errorf("%+v", counts)
			}
			for i, p := range pcs {
				b.step(p, len(pcs))
				if (p.health == faulty) != (i < c.faulty) {
					t.Errorf("PC %d is %s", p.id, p.health)
				}
				if most := 30 + int(took/maxProbeBackoff); i < c.faulty && p.runs > most {
					t.Errorf("PC %d got %d units, expected at most %d", p.id, p.runs, most)
				}
			}
		})
	}
}

func TestFaultyJobsEndPromptly(t *testing.T) {
	secondFailsLate := func(unit uint64, at time.Duration) (time.Duration, bool) {
		if unit == 1 {
			return failsAfter(2*time.Minute)(unit, at)
		}
		return badInputs(1, 1, time.Minute)(unit, at)
	}
	for name, c := range map[string]struct {
		units   uint64
		retries uint32
		pcs     []behaviour
		silent  int
		failed  uint64
		within  time.Duration
		maxRuns int
	}{
		"one PC":                    {1, 2, times(1, failsAfter(0)), 0, 1, 5 * time.Second, 3},
		"one PC without retries":    {10, 0, times(1, failsAfter(0)), 0, 10, 10 * time.Second, 10},
		"ten PCs":                   {100, 2, times(10, failsAfter(0)), 0, 100, 30 * time.Second, 340},
		"ten PCs without retries":   {100, 0, times(10, failsAfter(0)), 0, 100, 30 * time.Second, 140},
		"some agents never ask":     {100, 2, times(3, failsAfter(0)), 5, 100, 3 * time.Minute, 330},
		"slow failures in a pool":   {2, 2, times(30, failsAfter(10*time.Minute)), 0, 2, 61 * time.Minute, 12},
		"one of few inputs is bad":  {2, 2, times(12, secondFailsLate), 0, 1, 18 * time.Minute, 8},
		"the last inputs are bad":   {104, 2, times(20, badInputs(100, 103, 10*time.Second)), 5, 4, 2 * time.Minute, 130},
		"the second half is bad":    {200, 2, times(5, badInputs(100, 199, 10*time.Second)), 5, 100, 5 * time.Minute, 450},
		"a series of inputs is bad": {100, 2, times(3, badInputs(20, 29, time.Minute)), 0, 10, 17 * time.Minute, 135},
		"the first inputs are bad":  {100, 2, times(3, badInputs(0, 9, time.Minute)), 0, 10, 17 * time.Minute, 135},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTable(t, c.units, 1).withRetries(c.retries)
			pcs, took := b.runPool(c.pcs, c.silent, c.within)
			runs := 0
			for _, p := range pcs {
				if runs += p.runs; p.health == faulty {
					t.Errorf("PC %d is faulty", p.id)
				}
			}
			if counts := b.led.Counts(b.now); counts.Failed != c.failed || runs > c.maxRuns {
				t.Errorf("%d runs in %s: %+v", runs, took, counts)
			}
		})
	}
}

func TestFlakyProgramIdlesNoAgent(t *testing.T) {
	b := newTable(t, 1000, 1).withRetries(10)
	flaky := func(unit uint64, at time.Duration) (time.Duration, bool) {
		return 10 * time.Second, jobs.DigestOf([]byte{byte(unit), byte(unit >> 8), byte(at / time.Second)})[0]%3 == 0
	}
	pcs, took := b.runPool(times(5, flaky), 0, time.Hour)
	for _, p := range pcs {
		if p.withheld > took/20 || p.health != good {
			t.Errorf("work was withheld from PC %d for %s of %s, and it ends as %s", p.id, p.withheld, took, p.health)
		}
	}
}

func TestSuspectStreak(t *testing.T) {
	for _, c := range []struct{ successes, failures, want uint64 }{{0, 0, 3}, {95, 5, 3}, {80, 20, 5}, {50, 50, 10}, {1, 99, 12}} {
		if got := suspectStreak(c.successes, c.failures); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// withFaultyAgent returns a shard in which agent 2 has completed the first three bundles, after agent 1 failed them.
func withFaultyAgent(t *testing.T, bundleSize uint32) *table {
	b := newTable(t, 1000, bundleSize).withRetries(1)
	for bundle := range uint64(3) {
		b.report(1, bundle, true)
		b.done(2, bundle)
	}
	return b
}

func TestNewLenderProbesAFaultyAgentWithOneUnit(t *testing.T) {
	b := withFaultyAgent(t, 10)
	ask := Ask{Agent: agent(1), Slots: 8, Others: others(0)}
	if a := b.l.exchange(ask, b.led, b.now); a.health != faulty || len(a.lend) > 0 || a.askAgainIn != minProbeBackoff {
		t.Fatalf("%+v", a)
	}
	lend, _ := b.after(minProbeBackoff).send(ask)
	if len(lend) != 1 || !slices.Equal(lend[0].Units, []uint64{30}) {
		t.Fatalf("the probe is %+v", lend)
	}
	b.after(DefaultPeriod).lends(1, 8, held(3))
	b.report(1, 3, false, 30)
	if a := b.l.exchange(ask, b.led, b.now); a.health != good || len(a.lend) == 0 {
		t.Errorf("after a success: %+v", a)
	}
}

func TestFaultyAgentAloneDoesNotBlockAJobForever(t *testing.T) {
	b := withFaultyAgent(t, 1)
	health := func() gridv1.AgentHealth {
		return b.l.exchange(Ask{Agent: agent(1), Others: others(0)}, b.led, b.now).health
	}
	health()
	if b.after(maxDoubt); health() != faulty {
		t.Error("the agent is trusted too early")
	}
	if b.after(time.Second); health() != good {
		t.Error("the job still waits")
	}
}

func TestInterruptedRetryKeepsItsAttemptNumber(t *testing.T) {
	b := newTable(t, 2, 1)
	b.lends(1, 2, nil, 0, 1)
	b.report(1, 0, true)
	b.lends(1, 0, held(1))
	b.lends(2, 1, nil, 0)
	b.done(1, 1) // Now agent 1 is proven, so its failure would count.
	b.lends(2, 0, nil)
	if lend, _ := b.ask(3, 1); len(lend) != 1 || lend[0].Attempt != 0 {
		t.Errorf("leased %+v", lend)
	}
}

func TestTrialLeases(t *testing.T) {
	for name, c := range map[string]struct {
		results []bool // of the agent, true for a failure
		others  int
		want    bool
	}{
		"an untested agent":           {nil, 5, true},
		"the only agent":              {nil, 0, false},
		"a proven agent":              {[]bool{true, false}, 5, false},
		"a proven agent after a fail": {[]bool{false, true}, 5, true},
	} {
		b := newTable(t, 10, 1).withRetries(0)
		b.others = c.others
		for bundle, failed := range c.results {
			b.report(1, uint64(bundle), failed)
		}
		if lend, _ := b.ask(1, 1); len(lend) != 1 || lend[0].Trial != c.want {
			t.Errorf("%s: leased %+v", name, lend)
		}
	}
}

func (b *bench) unhealthy(shard jobs.ShardID) []*gridv1.UnhealthyAgent {
	b.t.Helper()
	reply, err := b.Summary(b.as(b.coordinator), &gridv1.SummaryRequest{Shard: records.ShardToProto(shard)})
	if err != nil {
		b.t.Fatal(err)
	}
	return reply.GetUnhealthy()
}

func TestSummaryNamesUnhealthyAgentsAfterTheSeal(t *testing.T) {
	for name, trials := range map[string]bool{"reported failures": false, "failed trials": true} {
		t.Run(name, func(t *testing.T) {
			inBench(t, func(t *testing.T, b *bench) {
				b.only(0)
				j := b.job(true, 4, 1)
				shard := shardOf(j, 0)
				expect := func(health gridv1.AgentHealth, failures uint32) {
					t.Helper()
					list, broken := b.unhealthy(shard), b.agents[1].ID()
					if len(list) != 1 || string(list[0].GetAgent()) != string(broken[:]) || list[0].GetHealth() != health ||
						list[0].GetFailures() != failures || strings.Contains(list[0].GetExample(), "unreachable") == trials {
						t.Errorf("expected %s with %d failures, got %v", health, failures, list)
					}
				}
				b.ask(1, shard, 3)
				b.ask(2, shard, 1)
				req := &gridv1.ExchangeRequest{Slots: 1}
				if trials {
					req.FailedTrials = []uint64{0, 1, 2, 3, 1 << 60} // The last two are not leased to it.
				} else {
					b.report(1, j, true, 0, 1, 2)
				}
				if reply := b.bring(1, shard, req); reply.GetHealth() != suspect || len(reply.GetLend()) > 0 {
					t.Errorf("the reply is %v", reply)
				}
				expect(suspect, 0)
				b.report(2, j, false, 0, 1, 2, 3)
				b.add(false, b.offer(record.TypeSeal, (&record.Seal{Job: j.ID}).Encode(), b.submitter))
				b.Sweep()
				expect(faulty, 3)
				for _, who := range []*identity.Identity{b.submitter, b.agents[2]} {
					reply, err := b.Summary(b.as(who), &gridv1.SummaryRequest{Shard: records.ShardToProto(shard)})
					if err != nil || len(reply.GetUnhealthy()) > 0 {
						t.Errorf("a caller who is no operator got %v, %v", reply.GetUnhealthy(), err)
					}
				}
				time.Sleep(25 * time.Hour)
				if b.Sweep(); len(b.pastTrials) > 0 {
					t.Error("the trials of an expired job are kept")
				}
			})
		})
	}
}

func TestShardInDoubtWaitsForBusyAgents(t *testing.T) {
	for name, c := range map[string]struct {
		otherJob, laterShard bool
		atLeast, atMost      time.Duration
	}{
		"the others are idle":       {false, false, awaitIdleAgents, 2 * awaitIdleAgents},
		"they run another job":      {true, false, awaitBusyAgents, awaitBusyAgents + 2*awaitIdleAgents},
		"they run an earlier shard": {false, true, 2 * time.Hour, 2*time.Hour + 2*awaitIdleAgents},
	} {
		t.Run(name, func(t *testing.T) {
			inBench(t, func(t *testing.T, b *bench) {
				b.only(0)
				b.o.Summarize = func(context.Context, peer.Member, *gridv1.SummaryRequest) (*gridv1.SummaryReply, error) {
					return nil, jobs.Errorf(jobs.Unavailable, "there is no other steward")
				}
				b.watched()
				j := b.job(true, manifest.ShardBundles+10, 1)
				failing, busy := shardOf(j, 0), shardOf(j, 0)
				if c.laterShard {
					failing = shardOf(j, 1)
				}
				if c.otherJob {
					busy = shardOf(b.job(true, 1, 1, func(m *manifest.Manifest) { m.Timeout = 3 * time.Hour }), 0)
				}
				first, _ := j.Manifest.ShardRange(failing.Shard)
				b.report(1, j, true, first, first+1, first+2)
				began := time.Now()
				for b.ask(1, failing, 0).GetHealth() == suspect && time.Since(began) < 3*time.Hour {
					if c.otherJob {
						b.ask(2, busy, 0, holds(0)...)
					}
					if c.laterShard && time.Since(began) == 2*time.Hour {
						b.report(2, j, true, 0)
						b.reportAttempt(2, j, 1, true, 0) // The first shard fails too.
					}
					time.Sleep(DefaultPeriod)
				}
				if waited := time.Since(began); waited < c.atLeast || waited > c.atMost {
					t.Errorf("failures count after %s", waited)
				}
			})
		})
	}
}
