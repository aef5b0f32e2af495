package wake

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const never = -1

// play decides once a second for an hour. It returns the second in which the hold ended, and those of the requests for sleep.
func play(s Stay, change func(second int, f *Facts, s *Stay)) (released int, requests []int) {
	for second := range 3600 {
		f := Facts{
			Now: evening.Add(time.Duration(second) * time.Second), Connected: true,
			Conditions: Conditions{MayHold: true, InHours: true, Offering: true, Away: true},
		}
		change(second, &f, &s)
		var action Action
		switch action, s = Decide(f, s); action {
		case Hold:
			released = second + 1
		case HandOver:
			s.HandedOver()
		case Suspend:
			requests = append(requests, second)
		case LeaveAlone, AwaitSleep:
		}
	}
	return released, requests
}

func load(busy bool) float64 {
	if busy {
		return 8
	}
	return 0.05
}

func TestDecide(t *testing.T) {
	greetedAt := func(at int) func(int, *Facts, *Stay) {
		return func(second int, f *Facts, s *Stay) {
			if second == at {
				s.Greeted(f.Now)
			}
		}
	}
	for name, c := range map[string]struct {
		byTimer          bool
		change           func(int, *Facts, *Stay)
		released, sleeps int // seconds after the resume
	}{
		"a key":                     {false, func(int, *Facts, *Stay) {}, 0, never},
		"a timer":                   {true, func(int, *Facts, *Stay) {}, 45, 45},
		"a packet":                  {false, greetedAt(5), 95, 95},
		"a packet and a slow link":  {false, greetedAt(100), 190, 190},
		"a packet without a resume": {false, greetedAt(600), 690, never},
		"work":                      {true, func(s int, f *Facts, _ *Stay) { f.Working = s < 600 }, 660, 660},
		"an upgrade":                {true, func(s int, f *Facts, _ *Stay) { f.Upgrading, f.Offering = s < 600, s >= 600 }, 660, 660},
		"serving":                   {true, func(s int, f *Facts, _ *Stay) { f.Serving = s < 600 }, 660, 660},
		"serving after hours":       {true, func(_ int, f *Facts, _ *Stay) { f.Serving, f.InHours = true, false }, 45, 45},
		"a slow link":               {true, func(s int, f *Facts, _ *Stay) { f.Connected = s >= 60 }, 105, 105},
		"no network":                {true, func(_ int, f *Facts, _ *Stay) { f.Connected = false }, 135, 135},
		"slow results":              {true, func(s int, f *Facts, _ *Stay) { f.Unsent, f.InHours = max(0, 5-s/600), false }, 3060, 3060},
		"stuck results":             {true, func(_ int, f *Facts, _ *Stay) { f.Unsent = 1 }, 1860, 1860},
		"short maintenance":         {true, func(s int, f *Facts, _ *Stay) { f.OthersLoad = load(s < 180) }, 230, 230},
		"a backup":                  {true, func(s int, f *Facts, _ *Stay) { f.OthersLoad = load(s < 1800) }, 320, 1831},
		"a web page":                {true, func(_ int, f *Facts, _ *Stay) { f.OthersLoad, f.SleepDue = 0.4, true }, 320, 1800},
		"a web page after work":     {true, func(s int, f *Facts, _ *Stay) { f.OthersLoad, f.SleepDue, f.Working = 0.4, true, s < 600 }, 920, 2400},
		"light work":                {true, func(_ int, f *Facts, _ *Stay) { f.OthersLoad = 0.4 }, 320, never},
		"a burst now and then":      {true, func(s int, f *Facts, _ *Stay) { f.OthersLoad = load(s%15 == 14) }, 45, 45},
		"a presentation":            {true, func(_ int, f *Facts, _ *Stay) { f.Reserved = true }, 320, never},
		"no cores":                  {true, func(_ int, f *Facts, _ *Stay) { f.Offering, f.Working = false, true }, 320, 320},
		"an input with the resume":  {true, func(s int, f *Facts, _ *Stay) { f.Away, f.AwaySoon = s >= 600, s < 600 }, 620, 620},
		"the owner comes":           {true, func(s int, f *Facts, _ *Stay) { f.Attended, f.Away = s >= 10, s < 10 || s > 400 }, 10, never},
		"the owner cannot be seen":  {true, func(_ int, f *Facts, _ *Stay) { f.Away = false }, 45, never},
		"a pause":                   {true, func(s int, f *Facts, _ *Stay) { f.MayHold = s < 10 }, 10, 10},

		"kept beyond the timeout":   {false, func(s int, f *Facts, _ *Stay) { f.Working, f.SleepDue = s < 1200, s >= 900 }, 1260, 1260},
		"kept briefly":              {false, func(s int, f *Facts, _ *Stay) { f.Working, f.SleepDue = s < 60, s >= 900 }, 120, 900},
		"kept, but never sleeps":    {false, func(s int, f *Facts, _ *Stay) { f.Working, f.Serving = s < 60, s > 600 }, 120, never},
		"kept until the owner came": {false, func(s int, f *Facts, _ *Stay) { f.Working, f.Away, f.SleepDue = s < 60, s < 30 || s > 90, s > 900 }, 30, 901},
		"not allowed to keep":       {false, func(_ int, f *Facts, _ *Stay) { f.Working, f.SleepDue, f.MayHold = true, true, false }, 0, never},
		"only a steward":            {false, func(_ int, f *Facts, _ *Stay) { f.Serving, f.SleepDue = true, true }, 0, never},
	} {
		var s Stay
		s.Resumed(c.byTimer, true, evening)
		released, requests := play(s, c.change)
		near := func(got, want int) bool { return got == want || want > 0 && max(got-want, want-got) <= 2 }
		if sleeps := append(requests, never)[0]; !near(released, c.released) || !near(sleeps, c.sleeps) {
			t.Errorf("%s: released after %d s and asks for sleep after %d s, want %d and %d", name, released, sleeps, c.released, c.sleeps)
		}
	}
}

func TestFailedSuspendIsRetried(t *testing.T) {
	var s Stay
	s.Resumed(true, true, evening)
	_, requests := play(s, func(second int, f *Facts, s *Stay) {
		if f.Connected = second != 50; second == 50 { // The system has announced the sleep, and has given up.
			s.Resumed(false, true, f.Now)
		}
	})
	if want := []int{46, 76, 136, 256, 496, 736}; !slices.Equal(requests[:len(want)], want) {
		t.Errorf("requests after %v s, want %v", requests, want)
	}
}

func TestWaitingForEndlessProgramsBacksOff(t *testing.T) {
	var s Stay
	var waited []int
	for hour := range 14 { // The timer wakes the PC every hour.
		resumed := evening.Add(time.Duration(hour) * time.Hour)
		s.Slept()
		s.Resumed(true, true, resumed)
		f := Facts{Now: resumed, Connected: true, Conditions: Conditions{MayHold: true, InHours: true, Away: true, OthersLoad: 8}}
		for action := Hold; action == Hold; f.Now = f.Now.Add(time.Second) {
			action, s = Decide(f, s)
		}
		if f.Now.Sub(resumed) > time.Minute {
			waited = append(waited, hour)
		}
		if !s.BusyUntil().After(f.Now) {
			t.Errorf("after %d hours, peers may wake the PC at once", hour)
		}
	}
	if want := []int{0, 2, 5, 10}; !slices.Equal(waited, want) {
		t.Errorf("it waited after %v hours, want %v", waited, want)
	}
}

func TestFreePCEndsTheBackoff(t *testing.T) {
	var s Stay
	s.busy.start(evening, minBusyPause, maxBusyPause)
	s.Resumed(true, true, evening)
	released, _ := play(s, func(second int, f *Facts, _ *Stay) { f.Offering = second < 10 })
	if want := int((othersTimeout + stayAfterWaiting).Seconds()) - 1; released != want {
		t.Errorf("it waited for its cores for %d s, want %d", released, want)
	}
}

func TestEndOfTheBackoffDoesNotHoldAReleasedPC(t *testing.T) {
	s := Stay{busy: retryTimer{until: evening.Add(10 * time.Minute), pause: minBusyPause}}
	s.Resumed(true, true, evening)
	if released, _ := play(s, func(_ int, f *Facts, _ *Stay) { f.OthersLoad = load(true) }); released > 60 {
		t.Errorf("the PC was held until second %d", released)
	}
}

func TestKeyInterruptsTheSuspend(t *testing.T) {
	var s Stay
	s.Resumed(true, true, evening)
	released, requests := play(s, func(second int, f *Facts, s *Stay) {
		if second == 50 {
			s.Resumed(false, true, f.Now)
		}
		if second == 55 { // A peer has taken the PC for asleep.
			s.Greeted(f.Now)
		}
		f.AwaySoon = second >= 50 && second < 350
		f.Away = !f.AwaySoon
	})
	if released > 50 || len(requests) != 1 {
		t.Errorf("the owner's PC was held for %d s, and asked to sleep after %v s", released, requests)
	}
}

func TestPacketAfterAFailedSuspendStartsANewStay(t *testing.T) {
	var s Stay
	s.Resumed(true, true, evening)
	released, _ := play(s, func(second int, f *Facts, s *Stay) {
		if second == 50 {
			s.Resumed(false, true, f.Now)
			s.Greeted(f.Now)
		}
		f.AwaySoon = second >= 50 && second < 350 // The desktop has reset its idle time.
		f.Away = !f.AwaySoon
	})
	if released < 350 {
		t.Errorf("the PC was released after %d s, before it could work", released)
	}
}

func TestGreetingNeedsPermission(t *testing.T) {
	var s Stay
	s.Resumed(false, false, evening)
	if s.Greeted(evening); s.Woken() {
		t.Error("a peer has claimed the resume of a PC that allowed no packets")
	}
}

func TestDecideProtectsOwnersAndWork(t *testing.T) {
	random, suspends := rand.New(rand.NewPCG(1, 2)), 0
	for range 2000 {
		var s Stay
		f := Facts{Now: evening, Conditions: Conditions{MayHold: true, Away: true}}
		s.Resumed(random.IntN(2) == 0, true, f.Now)
		flags := []*bool{&f.MayHold, &f.InHours, &f.Offering, &f.Away, &f.SleepDue, &f.Reserved, &f.Working, &f.Serving, &f.Connected}
		for range 100 {
			*flags[random.IntN(len(flags))] = random.IntN(2) == 0
			f.Now, f.Attended, f.OthersLoad = f.Now.Add(30*time.Second), f.Attended || random.IntN(50) == 0, load(random.IntN(9) == 0)
			f.AwaySoon = !f.Away && !f.Attended && random.IntN(2) == 0
			var action Action
			if action, s = Decide(f, s); action == HandOver {
				s.HandedOver()
			}
			mustHold, mayHold := f.MayHold && f.Away && f.Working && f.Offering, f.MayHold && (f.Away || !f.Attended)
			maySleep := f.Away && !f.Reserved && f.OthersLoad < 1 && (f.SleepDue || !f.Attended)
			if action.Holds() && !mayHold || !action.Holds() && mustHold || action == Suspend && !maySleep {
				t.Fatalf("action %d for %+v", action, f)
			}
			if action == Suspend {
				suspends++
			}
		}
	}
	if suspends < 1000 {
		t.Errorf("only %d requests for sleep were checked", suspends)
	}
}

func TestStayAfterAnUpgrade(t *testing.T) {
	for woken, want := range map[bool]int{true: 46, false: 900} {
		var s Stay
		s.Upgraded(woken, evening)
		if _, requests := play(s, func(second int, f *Facts, _ *Stay) { f.SleepDue = second >= 900 }); len(requests) == 0 || requests[0] != want {
			t.Errorf("woken %t: requests for sleep at %v, want the first at %d", woken, requests, want)
		}
	}
}
