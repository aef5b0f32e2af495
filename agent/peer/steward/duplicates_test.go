package steward

import (
	"math"
	"testing"
	"time"

	gridv1 "idlegrid/proto/grid/v1"
)

// heartbeat reports an agent's exact progress with bundle 0, and returns the steward's verdict.
func (b *table) heartbeat(who int, p progress) verdict {
	b.t.Helper()
	p.exact = true
	a := b.l.exchange(Ask{Agent: agent(who), Held: runs(0), progress: map[uint64]progress{0: p}, Others: others(b.others)}, b.led, b.now)
	b.check()
	switch {
	case len(a.drop) > 0:
		return stopRun
	case len(a.copies) > 0:
		return yieldRun
	}
	return keepRun
}

func (b *table) expectVerdict(who int, p progress, want verdict) {
	b.t.Helper()
	if got := b.after(time.Second).heartbeat(who, p); got != want {
		b.t.Fatalf("agent %d with %+v gets verdict %d, expected %d", who, p, got, want)
	}
}

func (b *table) copiesFor(who int) int {
	lend, _ := b.send(Ask{Agent: agent(who), Slots: 8, CopySlots: 8})
	return len(bundles(lend))
}

func TestFurthestRunWinsWithoutHistory(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.after(time.Hour).lends(2, 1, nil, 0)
	b.expectVerdict(1, progress{running: time.Hour}, keepRun)
	b.expectVerdict(2, progress{running: time.Minute}, stopRun)
	b.expectVerdict(3, progress{running: time.Minute}, keepRun) // The leader may have gone since its heartbeat.
	b.expectVerdict(3, progress{running: time.Minute}, keepRun)
	b.expectVerdict(1, progress{running: time.Hour}, keepRun)
	b.expectVerdict(3, progress{running: time.Minute}, stopRun)
}

func TestLiarStopsOnlyAFewRuns(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	lie := progressFromProto([]*gridv1.RunProgress{{CheckpointMs: math.MaxUint64, KeptMs: math.MaxUint64, RunningMs: math.MaxUint64}})[0]
	for range maxLostWinners {
		b.lends(1, 1, nil, 0)
		b.expectVerdict(2, lie, keepRun)
		b.expectVerdict(1, progress{running: time.Minute}, stopRun)
		b.lends(2, 0, nil)
	}
	b.lends(1, 1, nil, 0)
	b.expectVerdict(2, lie, keepRun)
	b.expectVerdict(1, progress{running: time.Minute}, keepRun)
}

func TestLiarCannotAvoidOrStopACopy(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.m.TimeoutIsDefault = true
	b.repeat(executing(1, progress{running: time.Second}, 0), 9*time.Hour)
	if lend, _ := b.send(idle(2)); len(lend) != 1 {
		t.Fatalf("got %v, expected a copy", lend)
	}
	b.expectVerdict(1, progress{running: time.Hour}, keepRun)
	b.expectVerdict(2, progress{running: time.Minute, copy: true}, yieldRun)
}

func TestLiarStopsOnlyAFewCopiesByTakingANewLease(t *testing.T) {
	lie, young := progress{checkpoint: 100 * time.Hour, running: time.Second}, progress{running: time.Minute, copy: true}
	for name, c := range map[string]struct {
		held     time.Duration
		hindered bool
		away     time.Duration // If that is less than the TTL, the lease keeps its age.
	}{
		"backstop":                       {held: 21 * time.Minute, away: 2 * DefaultTTL},
		"copy that the liar invites":     {held: 15 * time.Minute, hindered: true, away: 2 * DefaultTTL},
		"the same after a short absence": {held: 2 * time.Minute, hindered: true, away: DefaultTTL / 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTimedTable(t, 1, 1, 0)
			b.m.Timeout, b.m.TimeoutIsDefault = time.Hour, true
			for round := range maxLostWinners + 1 {
				b.repeat(executing(1, lie, 0), c.held)
				if b.heartbeat(1, progress{running: time.Second, hindered: c.hindered}); b.copiesFor(2) != 1 {
					t.Fatalf("round %d has no copy", round)
				}
				b.lends(1, 0, nil)
				b.repeat(executing(2, young, 0), c.away)
				b.expectVerdict(1, lie, keepRun)
				b.expectVerdict(2, young, map[bool]verdict{true: stopRun, false: yieldRun}[round < maxLostWinners])
			}
			if a := b.l.exchange(executing(2, young, 0), b.led, b.now); len(a.backstops) != 1 {
				t.Errorf("the remaining copy would win without a warning: %+v", a)
			}
		})
	}
}

func TestRunThatTheLimitKeepsWarnsTheSubmitter(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.lends(2, 1, nil, 0)
	b.l.leases.lostWinners[0] = maxLostWinners
	b.expectVerdict(1, progress{running: time.Hour}, keepRun)
	b.expectVerdict(2, progress{running: time.Minute}, keepRun)
	// At this second heartbeat the further run is silent, which must not remove the mark.
	if a := b.after(time.Second).l.exchange(executing(2, progress{running: time.Minute}, 0), b.led, b.now); len(a.backstops) != 1 {
		t.Errorf("the run that is behind would win without a warning: %+v", a)
	}
	if a := b.l.exchange(executing(1, progress{running: time.Hour}, 0), b.led, b.now); len(a.backstops) != 0 {
		t.Errorf("the further run would warn: %+v", a)
	}
}

func TestCopyEndsWithItsReasonAfterManyLostWinners(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.heartbeat(1, progress{running: time.Hour, hindered: true})
	b.l.leases.lostWinners[0] = maxLostWinners
	b.copiesFor(2)
	if a := b.l.exchange(executing(1, progress{running: time.Hour}, 0), b.led, b.now); len(a.contested) != 1 {
		t.Errorf("the steward does not ask for exact progress: %+v", a)
	}
	b.expectVerdict(1, progress{running: time.Hour}, keepRun)
	b.expectVerdict(2, progress{running: time.Minute, copy: true}, stopRun)
}

func TestStalledRunGetsOneCopy(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.lends(1, 1, nil, 0)
	if b.heartbeat(1, progress{running: time.Hour}); b.copiesFor(2) != 0 {
		t.Fatal("a healthy run was copied")
	}
	if b.heartbeat(1, progress{running: time.Hour, stalled: true}); b.copiesFor(2) != 1 {
		t.Fatal("a stalled run was not copied")
	}
	if b.heartbeat(2, progress{running: 30 * time.Minute, copy: true, stalled: true}); b.copiesFor(3) != 0 {
		t.Fatal("a program that stalls everywhere was copied again")
	}
}

func TestReportedProgressGivesNoSayInTheLastRetrysCheckpoints(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.lends(1, 1, nil, 0)
	b.heartbeat(2, progress{running: time.Hour})
	first, retry, granted := b.l.lentTo(0, 1, agent(2)), b.l.lentTo(0, 2, agent(2)), b.l.lentTo(0, 2, agent(1))
	if !first || retry || !granted {
		t.Errorf("trusted in the first retry: %v; in the last: %v; the real lessee in the last: %v", first, retry, granted)
	}
}

func TestCopyDoesNotMakeAHinderedRunRevealItsFreezes(t *testing.T) {
	for isCopy, want := range map[bool]int{true: 0, false: 1} {
		b := newTimedTable(t, 1, 1, 0)
		b.heartbeat(2, progress{running: time.Minute, copy: isCopy})
		a := b.l.exchange(executing(1, progress{running: time.Hour, hindered: true}, 0), b.led, b.now)
		if len(a.contested) != want {
			t.Errorf("beside a copy: %v; contested: %v", isCopy, a.contested)
		}
	}
}

func TestDuplicateDoesNotUseUpTheCopyForAStalledRun(t *testing.T) {
	b := newTimedTable(t, 2, 1, 0)
	b.heartbeat(1, progress{running: time.Hour})
	b.heartbeat(2, progress{kept: 2 * time.Hour})
	b.send(Ask{Agent: agent(3), Held: runs(1), progress: map[uint64]progress{1: {running: time.Hour, stalled: true}}})
	if got := b.copiesFor(4); got != 1 {
		t.Errorf("got %d copies, expected 1", got)
	}
}
