package peer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestHealth(t *testing.T) {
	type view struct {
		reading, storing, repair string // the order of the peers a, b and c
		timeouts                 int    // of a, within the last five seconds
		silent                   bool
	}
	var h *peer.Health
	a, b, healthy := jobs.AgentID{'a'}, jobs.AgentID{'b'}, view{"abc", "abc", "abc", 0, false}
	order := func(sort func([]peer.Member) []peer.Member) (names string) {
		for _, m := range sort([]peer.Member{{ID: a}, {ID: b}, {ID: jobs.AgentID{'c'}}}) {
			names += string(m.ID[:1])
		}
		return names
	}
	for name, test := range map[string]struct {
		events func()
		want   view
	}{
		"no failure":         {func() {}, healthy},
		"two timeouts":       {func() { h.TimedOut(a); time.Sleep(time.Hour); h.TimedOut(a) }, view{"bca", "abc", "abc", 2, false}},
		"answer in between":  {func() { h.TimedOut(a); h.Answered(a); h.TimedOut(a) }, view{"bca", "abc", "abc", 1, false}},
		"latest is last":     {func() { h.TimedOut(b); time.Sleep(time.Second); h.TimedOut(a) }, view{"cba", "abc", "abc", 1, false}},
		"failures expire":    {func() { h.TimedOut(a); h.FailedToStore(b); time.Sleep(time.Minute) }, healthy},
		"answers again":      {func() { h.TimedOut(a); h.SetSilent(a, true); h.Answered(a) }, healthy},
		"silent":             {func() { h.SetSilent(a, true) }, view{"bca", "abc", "abc", 0, true}},
		"silent long ago":    {func() { h.SetSilent(a, true); time.Sleep(time.Hour) }, view{"abc", "abc", "abc", 0, true}},
		"answers only pings": {func() { h.SetSilent(a, true); h.TimedOut(a); h.SetSilent(a, false) }, view{"bca", "abc", "abc", 1, false}},
		"full disk":          {func() { h.FailedToStore(a); h.Answered(a) }, view{"abc", "bca", "abc", 0, false}},
		"failed repair":      {func() { h.FailedRepair(a); h.Answered(a); time.Sleep(59 * time.Minute) }, view{"abc", "abc", "bca", 0, false}},
		"old failed repair":  {func() { h.FailedRepair(a); time.Sleep(time.Hour) }, healthy},
	} {
		synctest.Test(t, func(t *testing.T) {
			h = &peer.Health{}
			test.events()
			timeouts := h.Timeouts(a, time.Now().Add(-5*time.Second))
			got := view{order(h.SortForReading), order(h.SortForStoring), order(h.SortForRepair), timeouts, h.IsSilent(a)}
			if got != test.want {
				t.Errorf("%s: got %+v, expected %+v", name, got, test.want)
			}
		})
	}
}

func TestStrikesExpireAnHourAfterTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h peer.Health
		id := jobs.AgentID{1}
		for _, step := range []struct{ minutes, strikes int }{{59, 1}, {59, 2}, {60, 0}, {0, 1}} {
			h.AddStrike(id)
			h.Answered(id)
			if time.Sleep(time.Duration(step.minutes) * time.Minute); h.Strikes(id) != step.strikes {
				t.Errorf("%d strikes, expected %+v", h.Strikes(id), step)
			}
		}
	})
}
