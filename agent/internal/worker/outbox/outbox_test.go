package outbox

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/internal/workertest"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

type fixture struct {
	*Outbox
	agent     *workertest.Agent
	shard     *Shard
	place     func() error
	discarded error
}

func (f *fixture) Place(context.Context, blobs.Claim, jobs.Blob, []peer.Member) ([]record.Envelope, error) {
	return nil, f.place()
}

// run tests the outbox of an agent with one job, in virtual time.
func run(t *testing.T, units uint64, bundle uint32, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := workertest.New(t)
		f := &fixture{agent: a, place: func() error { return nil }}
		stewards := link.NewStewards(link.Options{Self: a.Self.ID(), Members: a.Members, Log: a.Log})
		f.Outbox = New(Options{
			Author: Author{ID: a.Self.ID(), Key: a.Self.Key, Chain: a.Chain, Platform: "p"}, Store: a.Store, Dir: a.Dir,
			Replicator: f, Stewards: stewards, Loop: loop.New(), Log: a.Log,
			Delay: func(jobs.ShardID, time.Time) time.Duration { return time.Second }, OnDurable: func(jobs.UnitID) {},
			OnDiscard: func(_ jobs.ShardID, _ int, err error, _ time.Time) { f.discarded = err },
		})
		job := a.Submit("alice", units, func(m *manifest.Manifest) { m.Bundle = bundle })
		id := jobs.ShardID{Job: job.ID}
		f.shard = &Shard{ID: id, Job: job, Runtime: "r", Leases: lease.NewTable(job.Manifest, 0, func(uint64) {}), Link: stewards.New(id, job.Manifest)}
		test(t, f)
	})
}

// finish leases some bundles, and finishes the first units of the queue with a second of CPU time each.
func (f *fixture) finish(first uint64, bundles uint32, units int, r Result) {
	f.shard.Leases.Accept([]*gridv1.Run{{First: first, Count: bundles}}, time.Now())
	if r.Outcome.Size() == 0 {
		r.Outcome = inMemory([]byte("outcome"))
	}
	for _, u := range f.shard.Leases.Take(units) {
		r.Report.Unit, r.Report.Times.CPU = u.Number, time.Second
		f.Add(f.shard, u.Bundle, r, time.Now())
	}
}

func (f *fixture) pass(d time.Duration) {
	for end := time.Now().Add(d); ; time.Sleep(time.Second) {
		f.Flush(context.Background(), false, time.Now())
		f.o.Loop.Drain()
		if f.Deliver(context.Background(), time.Now()); !time.Now().Before(end) {
			return
		}
	}
}

func (f *fixture) counts() (c ledger.Counts) {
	f.agent.Must(f.agent.Store.WithLedger(f.shard.ID, func(l *ledger.Ledger) { c = l.Counts(time.Now()) }))
	return c
}

func (f *fixture) expect(t *testing.T, when string, accepted uint64, held int, waiting bool) {
	t.Helper()
	if got := f.counts().Accepted; got != accepted || f.shard.Leases.Held() != held || (f.Backlog() != 0) != waiting {
		t.Errorf("%s: %d units are accepted, %d bundles are held, and the backlog is %d", when, got, f.shard.Leases.Held(), f.Backlog())
	}
}

func TestFinishedUnitsAreReportedHoweverTheLeaseEnds(t *testing.T) {
	for _, reason := range []lease.Reason{lease.AgentFault, lease.Unconfirmed, lease.OwnerReturned, lease.Revoked, lease.OnHold} {
		run(t, 10, 10, func(t *testing.T, f *fixture) {
			f.finish(0, 1, 6, Result{})
			f.pass(time.Minute)
			f.expect(t, "before the release", 0, 1, true)
			f.shard.Leases.Release(lease.In(lease.All), reason, time.Now())
			f.pass(time.Second)
			f.expect(t, reason.String(), 6, 0, false)
		})
	}
}

func TestOldAndLargePartsDoNotWaitForTheirBundle(t *testing.T) {
	run(t, 10, 10, func(t *testing.T, f *fixture) {
		f.finish(0, 1, 1, Result{})
		f.pass(maxPartAge + time.Second)
		f.expect(t, "an old part", 1, 1, false)
		f.finish(0, 1, 1, Result{Outcome: inMemory(make([]byte, PackBytes))})
		f.pass(0)
		f.expect(t, "a large part", 2, 1, false)
		f.finish(0, 1, 1, Result{})
		f.backlog += MaxBacklog
		f.pass(time.Second)
		f.backlog -= MaxBacklog
		f.expect(t, "a full backlog", 3, 1, false)
	})
}

func TestBatchesFitIntoOneReport(t *testing.T) {
	run(t, 30_000, 1000, func(t *testing.T, f *fixture) {
		f.finish(0, 30, 30_000, Result{})
		if b := f.takeBatch(time.Now()); len(b.parts) != record.MaxReportUnits/1000 {
			t.Errorf("%d bundles of 1000 units in a report", len(b.parts))
		}
	})
	run(t, 2, 2, func(t *testing.T, f *fixture) {
		f.finish(0, 1, 1, Result{})
		f.shard.Leases.Release(lease.In(lease.All), lease.Revoked, time.Now())
		f.finish(0, 1, 2, Result{})
		f.pass(time.Second)
		f.expect(t, "after two leases of one bundle", 2, 0, false)
	})
}

func TestStorageFailures(t *testing.T) {
	run(t, 1, 1, func(t *testing.T, f *fixture) {
		f.place = func() error { return errors.New("no holder answers") }
		f.finish(0, 1, 1, Result{})
		f.pass(flushTimeout)
		f.expect(t, "while holders are awaited", 0, 1, true)
		f.pass(2 * flushRetryDelay)
		f.expect(t, "without holders", 1, 0, false)
	})
	run(t, 1, 1, func(t *testing.T, f *fixture) {
		f.agent.DiskFull.Store(true)
		f.finish(0, 1, 1, Result{})
		f.pass(flushTimeout + 2*flushRetryDelay)
		f.expect(t, "with a full disk", 0, 0, false)
		if f.discarded == nil || f.shard.costs.lost != time.Second {
			t.Errorf("the worker got %v, and %s count as lost", f.discarded, f.shard.costs.lost)
		}
	})
}

func TestClosingAShardDiscardsItsResults(t *testing.T) {
	run(t, 6, 2, func(t *testing.T, f *fixture) {
		f.finish(0, 2, 3, Result{})
		f.CloseShard(f.shard, time.Now())
		f.finish(0, 0, 1, Result{})
		f.expect(t, "after the end", 0, 0, false)
		if f.shard.costs.lost != 4*time.Second {
			t.Errorf("%s count as lost", f.shard.costs.lost)
		}
		if f.pass(2 * lingerPeriod); f.shard.costs.lost != 0 || len(f.withCosts)+len(f.reports) > 0 {
			t.Errorf("%s are unreported; %d shards and %d reports are remembered", f.shard.costs.lost, len(f.withCosts), len(f.reports))
		}
	})
}

func TestWhenAReportIsDurable(t *testing.T) {
	a, b, c := jobs.AgentID{}, jobs.AgentID{2}, jobs.AgentID{3} // A link that has called no steward names the zero ID.
	stewards := []peer.Member{{ID: a}, {ID: b}, {ID: c}}
	for name, test := range map[string]struct {
		answers           map[jobs.AgentID]bool
		durable, finished bool
	}{
		"no answer":                   {nil, false, false},
		"one accepts":                 {map[jobs.AgentID]bool{a: true}, false, false},
		"two, without the lender":     {map[jobs.AgentID]bool{b: true, c: true}, false, false},
		"two, with the lender":        {map[jobs.AgentID]bool{a: true, c: true}, true, false},
		"two, and the lender refuses": {map[jobs.AgentID]bool{a: false, b: true, c: true}, true, true},
		"all refuse":                  {map[jobs.AgentID]bool{a: false, b: false, c: false}, true, true},
		"two, of which one has left":  {map[jobs.AgentID]bool{a: true, {8}: true}, false, false},
	} {
		run(t, 1, 1, func(t *testing.T, f *fixture) {
			f.finish(0, 1, 1, Result{})
			now := time.Now()
			r := &report{shard: f.shard, parts: f.takeBatch(now).parts, answers: test.answers, refusals: 1, refusedSince: now}
			if finished := f.checkDelivery(r, stewards, 2, now); finished != test.finished || f.shard.Leases.Empty() != test.durable {
				t.Errorf("%s: finished %v, durable %v", name, finished, f.shard.Leases.Empty())
			}
			if finished := f.checkDelivery(r, stewards, 2, now.Add(refusalTimeout)); finished != test.durable {
				t.Errorf("%s: later, finished is %v", name, finished)
			}
			if f.Backlog() > 0 && !f.shard.Link.SkipsSteward() {
				t.Errorf("%s: the report stays in the backlog, and the lender is still used", name)
			}
		})
	}
}

func TestFailureMessagesAreShortenedAfterMany(t *testing.T) {
	run(t, 1000, 1, func(t *testing.T, f *fixture) {
		long := strings.Repeat("é", jobs.MaxFailureText/2)
		f.finish(0, 1000, 1000, Result{Report: record.UnitReport{Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: long}}})
		whole := 0
		for _, p := range f.ready {
			if text := p.results[0].Report.Failure.Text; text == long {
				whole++
			} else if !utf8.ValidString(text) || !strings.HasPrefix(text, long[:100]) {
				t.Fatalf("shortened to %q", text)
			}
		}
		f.pass(time.Second)
		restarted := &Shard{ID: f.shard.ID}
		if f.OpenShard(restarted); whole != fullFailureBytes/len(long) || restarted.limitFailureText(long) == long {
			t.Errorf("%d messages are whole; after a restart %d bytes count", whole, restarted.failureBytes)
		}
	})
}

func TestLostRuns(t *testing.T) {
	const used = 20 * time.Second
	resumed := record.Lineage{{Before: 10 * time.Second, From: jobs.AgentID{4}}}
	for name, test := range map[string]struct {
		run     record.LostRun
		entries int
		listed  bool
		lost    time.Duration
	}{
		"without checkpoints":    {record.LostRun{CPU: used}, 0, false, used},
		"resumed":                {record.LostRun{CPU: used, Lineage: resumed}, 0, true, 0},
		"with a checkpoint":      {record.LostRun{CPU: used, Kept: time.Second}, 0, true, 0},
		"after too many entries": {record.LostRun{CPU: used, Lineage: resumed, Kept: 25 * time.Second}, maxAccountingEntries, false, 5 * time.Second},
	} {
		s, want := &Shard{accountingEntries: test.entries}, costs{lost: test.lost}
		if test.listed {
			want.runs = []record.LostRun{test.run}
		}
		if New(Options{}).AddLostRun(s, test.run, time.Now()); !reflect.DeepEqual(s.costs, want) {
			t.Errorf("%s: got %+v, expected %+v", name, s.costs, want)
		}
	}
}

func TestCostsAreSplitOverReports(t *testing.T) {
	c := costs{lost: record.MaxSpend + 5*time.Microsecond}
	for unit := range uint64(record.MaxLostRuns) {
		c.runs = append(c.runs, record.LostRun{Unit: unit}, record.LostRun{Unit: 7, Attempt: 1})
	}
	first, second := c.take(), c.take()
	if first.lost != record.MaxSpend || second.lost != 5*time.Microsecond || len(first.runs) != record.MaxLostRuns || len(second.runs) != 2 {
		t.Errorf("first %s and %d runs, then %s and %d runs", first.lost, len(first.runs), second.lost, len(second.runs))
	}
	r := record.Report{Job: jobs.JobID{1}, Author: jobs.AgentID{1}, Runtime: "r", Platform: "p", LostRuns: first.runs, Lost: first.lost}
	if err := r.Check(); err != nil {
		t.Error(err)
	}
}

func TestCostsAreReportedAloneAfterTheLastLease(t *testing.T) {
	run(t, 1, 1, func(t *testing.T, f *fixture) {
		expect := func(when string, wait time.Duration, reports uint32) {
			t.Helper()
			if f.pass(wait); f.counter != reports {
				t.Errorf("%s: %d reports", when, f.counter)
			}
		}
		f.AddOverhead(f.shard, minCostsToReport-1, time.Now())
		expect("for a trifle", time.Minute, 0)
		f.finish(0, 1, 0, Result{})
		f.AddOverhead(f.shard, 1, time.Now())
		expect("with a lease", time.Minute, 0)
		f.shard.Leases.Release(lease.In(lease.All), lease.Revoked, time.Now())
		expect("just after it", costsDelay-time.Second, 0)
		expect("later", time.Minute, 1)
	})
}

func TestAwakeTimeAloneIsNotReported(t *testing.T) {
	run(t, 1, 1, func(t *testing.T, f *fixture) {
		f.finish(0, 1, 0, Result{})
		f.shard.AddAwake(time.Hour)
		if got := f.shard.TakeUnreportableAwake(); got != 0 {
			t.Errorf("%s were taken from a shard with a lease", got)
		}
		f.shard.Leases.Release(lease.In(lease.All), lease.Revoked, time.Now())
		if f.pass(time.Minute); f.counter != 0 {
			t.Errorf("%d reports", f.counter)
		}
		if first, second := f.shard.TakeUnreportableAwake(), f.shard.TakeUnreportableAwake(); first != time.Hour || second != 0 {
			t.Errorf("took %s, then %s", first, second)
		}
	})
}

// Windows suspends without waiting for a shutdown, and its clock keeps running. Only a slow disk loses results.
func TestSuspendDuringShutdown(t *testing.T) {
	for _, test := range []struct {
		delays []time.Duration
		lost   int
	}{{[]time.Duration{8 * time.Hour, 0, 0}, 0}, {[]time.Duration{3 * time.Second}, 2}, {[]time.Duration{12 * time.Second, 12 * time.Second}, 1}} {
		run(t, 3, 1, func(t *testing.T, f *fixture) {
			delays := test.delays
			f.place = func() error { time.Sleep(delays[0]); delays = delays[1:]; return nil }
			f.finish(0, 3, 3, Result{Outcome: inMemory(make([]byte, PackBytes/2+1))})
			if f.FlushFinal(t.Context(), 0); len(f.ready) != test.lost || f.Undelivered() != 3-test.lost {
				t.Errorf("with delays of %s, %d parts are lost and %d are journalled", test.delays, len(f.ready), f.Undelivered())
			}
		})
	}
}
