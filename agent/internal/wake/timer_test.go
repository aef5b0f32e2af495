package wake

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestTimersAreStaggered(t *testing.T) {
	subnet := netip.MustParsePrefix("10.0.1.0/24")
	for pcs, wantGap := range map[int]time.Duration{1: time.Hour, 3: 20 * time.Minute, 6: 10 * time.Minute, 24: 10 * time.Minute, 240: 3 * time.Minute} {
		var all []time.Time
		for rank := range pcs {
			var last time.Time
			for now := evening.Add(time.Duration(rank) * time.Second); ; now = last.Add(50 * time.Second) {
				next := NextTimer(Turn{Subnet: subnet, Rank: rank, Of: pcs}, always, 0, last, now)
				if !next.After(now) || next.Sub(last) < time.Hour {
					t.Fatalf("%d PCs: at %s, after a timer at %s, the next is at %s", pcs, now, last, next)
				}
				if next.Sub(evening) > 72*time.Hour {
					break
				}
				all, last = append(all, next), next
			}
		}
		slices.SortFunc(all, time.Time.Compare)
		for i := 2; i < len(all); i++ {
			if gap := all[i].Sub(all[i-1]); gap != wantGap {
				t.Fatalf("%d PCs: a gap of %s, want %s", pcs, gap, wantGap)
			}
		}
	}
}

func TestNextTimer(t *testing.T) {
	tomorrow := Window{From: evening.Add(20 * time.Hour), Until: evening.Add(22 * time.Hour)}
	for name, c := range map[string]struct {
		turn            Turn
		windows         Windows
		last            time.Time
		earliest, until time.Duration // from the evening; both zero: never
	}{
		"outside its hours":         {turn: Turn{Of: 1}, windows: Windows{tomorrow}, earliest: 20 * time.Hour, until: 21 * time.Hour},
		"beyond the clock's range":  {turn: Turn{Of: 1}, windows: always.From(evening.Add(24 * time.Hour))},
		"no hours":                  {turn: Turn{Of: 1}},
		"hours that are too short":  {turn: Turn{Of: 1}, windows: Windows{{From: tomorrow.From, Until: tomorrow.From.Add(time.Minute)}}},
		"no packet can wake it":     {turn: Turn{Rank: 99, Of: 200, TimerOnly: true}, windows: always, earliest: time.Minute, until: 61 * time.Minute},
		"its turn has just changed": {turn: Turn{Rank: 1, Of: 2}, windows: always, last: evening, earliest: time.Hour, until: 2 * time.Hour},
	} {
		got := NextTimer(c.turn, c.windows, 0, c.last, evening)
		if got.IsZero() != (c.until == 0) || !got.IsZero() && (got.Sub(evening) < c.earliest || got.Sub(evening) > c.until) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestCausedResume(t *testing.T) {
	for late, want := range map[time.Duration]bool{-time.Minute: false, -time.Second: true, time.Minute: true, 5 * time.Minute: false} {
		if CausedResume(evening, evening.Add(late)) != want || CausedResume(time.Time{}, evening.Add(late)) {
			t.Errorf("a resume %s after the timer: want %t, and false without a timer", late, want)
		}
	}
}

func TestATimerUnderAWrongDateDelaysNoOther(t *testing.T) {
	if next := NextTimer(Turn{Of: 1}, always, 0, evening.AddDate(0, 0, 55), evening); next.IsZero() || next.Sub(evening) > 2*time.Hour {
		t.Errorf("at %s, the next timer is at %s", evening, next)
	}
}
