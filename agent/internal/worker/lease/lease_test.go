package lease

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

var now = time.Date(2026, 1, 5, 9, 0, 0, 0, time.UTC)

type fixture struct {
	*Table
	changes int
}

func newFixture(units uint64, bundle uint32) *fixture {
	f := &fixture{}
	f.Table = NewTable(&manifest.Manifest{Units: units, Bundle: bundle}, 0, func(uint64) { f.changes++ })
	return f
}

func (f *fixture) grant(first uint64, count uint32, units ...uint64) []*Bundle {
	return f.Accept([]*gridv1.Run{{First: first, Count: count, Units: units}}, now)
}

func (f *fixture) start(count int) (*Run, context.Context) {
	ctx, cancel := context.WithCancelCause(context.Background())
	return f.Start(count, cancel, now), ctx
}

func (f *fixture) queued() (units []uint64) {
	for _, u := range f.queue {
		units = append(units, u.Number)
	}
	return units
}

func (f *fixture) held() []uint64 { return Numbers(f.HeldRuns()) }

// Each reason is applied to a bundle with a finished, a running and a queued unit.
func TestEveryReason(t *testing.T) {
	type outcome struct{ cancelled, held, kept bool }
	stop, drain, park := outcome{cancelled: true}, outcome{held: true, kept: true}, outcome{kept: true}
	want := map[Reason]outcome{
		Revoked: stop, Unconfirmed: stop, JobEnded: stop, OnHold: drain, RetryFirst: drain, TrialFailed: stop,
		OwnerReturned: stop, OwnerReturnedKeep: park, KeptTooLong: stop, MemoryNeeded: stop, CoresNeeded: stop, Refused: stop,
		NoSlotSoon: drain, Displaced: stop, AgentFault: stop, Stalled: stop, Killed: stop, StorageUnavailable: stop, Leaving: stop,
		Upgrading: drain, PauseEnded: stop,
	}
	for reason := Revoked; reason <= lastReason; reason++ {
		f := newFixture(3, 3)
		b := f.grant(0, 1)[0]
		f.Finish(f.Take(1)[0], false)
		_, ctx := f.start(1)
		if n := f.Release(In(All), reason, now); n != 1 || f.Queued() != 0 || reason.String() == "" {
			t.Errorf("reason %d, %q: released %d bundles, and %d units are queued", reason, reason, n, f.Queued())
		}
		if got := (outcome{ctx.Err() != nil, f.Held() == 1, f.Has(0)}); got != want[reason] {
			t.Errorf("%s: got %+v, expected %+v", reason, got, want[reason])
		}
		if b.unreported != 1 || (f.changes == 1) == want[reason].held {
			t.Errorf("%s: %d finished units are left to report, and %d changes were announced", reason, b.unreported, f.changes)
		}
		if n := f.Release(In(All), reason, now); n != 0 {
			t.Errorf("%s: a second release changed %d bundles", reason, n)
		}
	}
}

// Bundle 0 is finished, 1 is parked, 2 runs, 3 runs with a unit queued, and 4 is queued.
func TestSelectors(t *testing.T) {
	for name, test := range map[string]struct {
		selector Selector
		left     []uint64
	}{
		"listed":  {Bundles(0, 2, 99), []uint64{0, 1, 3, 4}},
		"all":     {In(All), []uint64{0}},
		"leased":  {In(Leased), []uint64{0, 1}},
		"queued":  {In(Queued), []uint64{0, 1, 2}},
		"waiting": {In(Waiting), []uint64{0, 1, 2, 3}},
	} {
		f := newFixture(10, 2)
		f.grant(0, 5)
		for _, u := range f.Take(2) {
			f.Finish(u, false)
		}
		for range 5 {
			f.start(1)
		}
		f.Release(Bundles(1), OwnerReturnedKeep, now)
		f.Release(test.selector, Revoked, now)
		if left := slices.DeleteFunc([]uint64{0, 1, 2, 3, 4}, func(b uint64) bool { return !f.Has(b) }); !slices.Equal(left, test.left) {
			t.Errorf("%s: bundles %v are left, expected %v", name, left, test.left)
		}
	}
}

func TestParkedUnitIsHeldAgainWhenItThaws(t *testing.T) {
	f := newFixture(2, 2)
	b := f.grant(0, 1)[0]
	r, ctx := f.start(1)
	r.SetFrozen(true, now)
	f.Release(Bundles(0), OwnerReturnedKeep, now)
	if f.UnparkIfThawed(r); len(f.held()) != 0 || b.ParkedAt() != now {
		t.Fatalf("while it is frozen, %v are held", f.held())
	}
	r.SetFrozen(false, now)
	if f.UnparkIfThawed(r); len(f.held()) != 1 || f.changes != 2 || ctx.Err() != nil {
		t.Fatalf("after the thaw, %v are held, with %d changes", f.held(), f.changes)
	}
	if f.SetCopies([]*gridv1.Run{{Count: 1}}, nil); b.IsCopy() {
		t.Error("the resumed unit can be displaced")
	}
	f.End(r)
	if f.Finish(r.Current(), false); f.Held() != 1 {
		t.Error("the lease ended before the result was reported")
	}
	if f.Reported(b, 1); !f.Empty() {
		t.Error("the lease outlived its only result")
	}
}

func TestReleaseWithinABatch(t *testing.T) {
	f := newFixture(6, 1)
	f.grant(0, 6)
	_, ctx := f.start(4)
	if f.Release(Bundles(2), Revoked, now); !slices.Equal(f.queued(), []uint64{1, 3, 4, 5}) || ctx.Err() != nil {
		t.Errorf("%v are queued; the current unit: %v", f.queued(), ctx.Err())
	}
}

func TestAcceptIgnoresInvalidLeases(t *testing.T) {
	for name, run := range map[string]*gridv1.Run{
		"beyond the shard":      {First: 4, Count: 7},
		"far beyond":            {First: 1 << 60, Count: 1},
		"a count that wraps":    {First: math.MaxUint64, Count: 2},
		"a huge count":          {Count: math.MaxUint32},
		"an impossible attempt": {Count: 1, Attempt: record.MaxAttempt + 1},
		"units of elsewhere":    {Count: 1, Units: []uint64{55, 3, 1 << 62}},
	} {
		if f := newFixture(20, 2); len(f.Accept([]*gridv1.Run{run}, now)) > 0 || f.Queued() > 0 || !f.Empty() {
			t.Errorf("%s: %v are queued", name, f.queued())
		}
	}
	f := newFixture(20, 4)
	f.grant(1, 1, 6, 5, 6, 7, 7)
	if f.grant(0, 2); !slices.Equal(f.queued(), []uint64{6, 7, 0, 1, 2, 3}) {
		t.Errorf("after units out of order and a bundle granted twice, %v are queued", f.queued())
	}
}

func TestHugeRepliesAreBounded(t *testing.T) {
	huge := slices.Repeat([]*gridv1.Run{{Count: manifest.ShardBundles}}, 1000)
	for _, size := range []uint32{1, 1000} {
		f := newFixture(manifest.ShardBundles*uint64(size), size)
		if f.Accept(huge, now); f.Queued() > maxQueued+int(size) || f.Held() > MaxHeld {
			t.Errorf("%d units in %d bundles", f.Queued(), f.Held())
		}
	}
	if n := len(Numbers(huge)); n != MaxHeld {
		t.Errorf("%d bundle numbers", n)
	}
}

func TestSkipClosed(t *testing.T) {
	f := newFixture(12, 3)
	f.grant(3, 1)
	f.SkipClosed(f.grant(0, 2), func(b uint64) []uint64 { return map[uint64][]uint64{1: {3, 5}}[b] })
	if !slices.Equal(f.queued(), []uint64{9, 10, 11, 3, 5}) || !slices.Equal(f.held(), []uint64{1, 3}) {
		t.Errorf("%v are queued, and %v are held", f.queued(), f.held())
	}
}

func TestSetCopies(t *testing.T) {
	f := newFixture(2, 1)
	b := f.grant(0, 2)
	if f.SetCopies([]*gridv1.Run{{Count: 1}, {First: 7, Count: 1}}, []uint64{1}); !f.NextIsCopy() || b[0].IsBackstop() || b[1].IsCopy() || !b[1].IsBackstop() {
		t.Error("the wrong bundles are copies")
	}
	if f.SetCopies(nil, nil); b[0].IsCopy() || b[1].IsBackstop() {
		t.Error("a bundle stays a copy after the earlier lease has ended")
	}
}

// Whatever happens, only active leases have queued units, and nothing is left once all runs and reports have ended.
func TestTableLeavesNothingBehind(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFixture(24, 3)
		var unreported []*Bundle
		endRun := func(finishes bool) {
			r := f.runs[0]
			if f.End(r); finishes {
				f.Finish(r.Current(), false)
				unreported = append(unreported, r.Current().Bundle)
			} else {
				f.Requeue(r.Current())
			}
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch action, bundle := rapid.IntRange(0, 4).Draw(t, "action"), rapid.Uint64Range(0, 7).Draw(t, "bundle"); {
			case action == 0:
				f.grant(bundle, 1)
			case action == 1 && f.Queued() > 0:
				f.start(rapid.IntRange(1, f.Queued()).Draw(t, "batch"))
			case action == 2 && f.Running() > 0:
				endRun(rapid.Bool().Draw(t, "finishes"))
			case action == 3:
				selector := Selector{Scope(rapid.IntRange(0, int(Waiting)).Draw(t, "scope")), []uint64{bundle}}
				f.Release(selector, Reason(rapid.IntRange(1, int(lastReason)).Draw(t, "reason")), now)
			case action == 4 && len(unreported) > 0:
				f.Reported(unreported[0], 1)
				unreported = unreported[1:]
			}
			if slices.ContainsFunc(f.queue, func(u Unit) bool { return u.Bundle.state != active }) || f.Held() != len(f.held()) {
				t.Fatalf("queue %v; %d bundles count as held, and %v are listed", f.queued(), f.Held(), f.held())
			}
		}
		for f.Running() > 0 || f.Queued() > 0 {
			if f.Running() == 0 {
				f.start(1)
			}
			endRun(true)
		}
		for _, b := range unreported {
			f.Reported(b, 1)
		}
		if !f.Empty() || f.parked != 0 {
			t.Fatalf("%d bundles are left, %d of them parked", len(f.bundles), f.parked)
		}
	})
}
