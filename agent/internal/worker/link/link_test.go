package link

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

var job = &manifest.Manifest{Bundle: 1, Timeout: 10 * time.Minute}

type fixture struct {
	*Link
	now   time.Time
	order []peer.Member
}

func newFixture() *fixture {
	var pool []peer.Member
	for i := range byte(3) {
		pool = append(pool, peer.Member{ID: jobs.AgentID{i + 1}, Role: peer.Agent, Class: peer.AlwaysOn, Reachable: true})
	}
	s := NewStewards(Options{Members: func() []peer.Member { return pool }, Log: slog.New(slog.DiscardHandler)})
	return &fixture{Link: s.New(jobs.ShardID{}, job), now: time.Now(), order: s.Of(jobs.ShardID{})}
}

func (f *fixture) wait(d time.Duration) { f.now = f.now.Add(d) }

// ask makes a request that gets no work, and returns the rank of the steward that was asked.
func (f *fixture) ask(open uint64, e Effect) int {
	rank := f.begin()
	f.answer(open, e)
	return rank
}

func (f *fixture) begin() (rank int) {
	to, _ := f.Begin(true, f.now)
	for f.order[rank].ID != to.ID {
		rank++
	}
	return rank
}

func (f *fixture) answer(open uint64, e Effect) {
	r := &gridv1.ExchangeReply{Open: open, AgainMs: 15_000}
	f.Answered(r)
	f.Evaluate(r, e, f.now)
}

func (f *fixture) nextRequest() time.Duration { return f.Status(false, f.now).RequestAt.Sub(f.now) }

func TestFailoverAfterTwoFailures(t *testing.T) {
	f := newFixture()
	for i, want := range []int{0, 0, 1, 1, 2, 2, 0, 0} {
		if got := f.begin(); got != want {
			t.Errorf("exchange %d goes to steward %d, expected %d", i, got, want)
		}
		f.Failed(errors.New("no route"), false, f.now)
	}
	for range 40 {
		f.begin()
		f.Failed(errors.New("no route"), false, f.now)
	}
	if got := f.nextRequest(); got != PollInterval || !f.Status(false, f.now).Unreachable {
		t.Errorf("after many failures it waits %s", got)
	}
	if f.wait(steward.DefaultTTL + 1); f.ask(1, Effect{}) != 0 || f.Status(false, f.now).Unreachable {
		t.Error("it does not return to the first steward")
	}
}

func TestHeartbeats(t *testing.T) {
	f := newFixture()
	expect := func(when string, want time.Duration) {
		t.Helper()
		if got := f.Status(true, f.now).HeartbeatAt.Sub(f.now); got != want {
			t.Errorf("%s: the heartbeat is in %s, expected %s", when, got, want)
		}
	}
	f.ask(1, Effect{GotWork: true})
	expect("with leases", steward.DefaultPeriod)
	f.begin()
	f.MarkChanged()
	f.answer(1, Effect{})
	expect("after a change during an exchange", changeDelay)
	f.ask(1, Effect{})
	expect("after the change was acknowledged", steward.DefaultPeriod)
	f.begin()
	f.Redirected(true, f.now)
	expect("after a redirect", time.Second)
}

func TestAnswersAgeByTheWallClock(t *testing.T) {
	f := newFixture()
	f.ask(1, Effect{})
	for later, want := range map[time.Duration]bool{0: true, steward.DefaultTTL: true, steward.DefaultTTL + 1: false, -time.Second: true, -time.Hour: false} {
		if got := f.Status(true, f.now.Add(later).Round(0)).Fresh; got != want {
			t.Errorf("%s after the answer, fresh is %v", later, got)
		}
	}
}

func TestLeasesNeedConfirmationAfterASuspend(t *testing.T) {
	f := newFixture()
	f.ask(1, Effect{GotWork: true})
	f.wait(8 * time.Hour)
	f.Resumed(f.now)
	if s := f.Status(true, f.now); s.HeartbeatAt.After(f.now) || s.ConfirmBy.Sub(f.now) != confirmTimeout {
		t.Errorf("after the suspend: %+v", s)
	}
	if f.ask(1, Effect{}); !f.Status(true, f.now).ConfirmBy.IsZero() {
		t.Error("an answer does not confirm the leases")
	}
}

func TestEveryStewardIsAskedWhetherAJobIsDone(t *testing.T) {
	f := newFixture()
	for i := range repliesUntilDone {
		if got := f.ask(0, Effect{}); got != i/repliesPerSteward {
			t.Errorf("request %d goes to steward %d", i, got)
		}
	}
}

func TestFailoverFromAStalledSteward(t *testing.T) {
	for name, test := range map[string]struct {
		interval time.Duration
		couldRun bool
		drops    uint64 // open units, with each reply
		want     bool
	}{
		"nothing finishes":              {PollInterval, true, 0, true},
		"units finish":                  {PollInterval, true, 1, false},
		"this agent cannot run any":     {PollInterval, false, 0, false},
		"other jobs had all the slots ": {3 * time.Hour, true, 0, false},
	} {
		f := newFixture()
		began := f.now
		for open := uint64(1000); f.now.Sub(began) < 2*stallTimeout(job) && !f.SkipsSteward(); open -= test.drops {
			f.wait(test.interval)
			f.ask(open, Effect{CouldRun: test.couldRun})
		}
		if f.SkipsSteward() != test.want || f.now.Sub(began) <= stallTimeout(job) {
			t.Errorf("%s: failed over: %v, after %s", name, f.SkipsSteward(), f.now.Sub(began))
		}
	}
}

func TestThousandsOfIdleJobsArePolledSlowly(t *testing.T) {
	for name, test := range map[string]struct {
		open    uint64
		patient int // requests before the delay grows
		least   time.Duration
	}{
		"finished":         {0, repliesUntilDone, 1000 * doneInterval},
		"leased to others": {1, repliesPerSteward, 500 * leasedOutInterval},
	} {
		f := newFixture()
		var others []*Link
		for range 1000 {
			other := &fixture{Link: f.stewards.New(jobs.ShardID{}, job), now: f.now, order: f.order}
			for range test.patient + 1 {
				other.ask(test.open, Effect{})
			}
			others = append(others, other.Link)
		}
		for range test.patient {
			if f.ask(test.open, Effect{}); f.nextRequest() > maxPollInterval {
				t.Errorf("%s: an early request waits %s", name, f.nextRequest())
			}
		}
		if f.ask(test.open, Effect{}); f.nextRequest() < test.least || f.Busy() || f.PollAt().Sub(f.now) < test.least {
			t.Errorf("%s: a later request waits only %s", name, f.nextRequest())
		}
		for _, other := range others {
			other.Close()
		}
		if f.Wake(f.now); f.nextRequest() > wakeInterval || f.stewards.idle != (census{}) {
			t.Errorf("%s: after a wake-up it waits %s, with census %+v", name, f.nextRequest(), f.stewards.idle)
		}
	}
}

func TestWakeUps(t *testing.T) {
	f := newFixture()
	expect := func(when string, want time.Duration) {
		t.Helper()
		if got := f.nextRequest(); got != want {
			t.Errorf("%s: the next request is in %s, expected %s", when, got, want)
		}
	}
	f.ask(10, Effect{})
	expect("without work", PollInterval)
	f.wait(100 * time.Millisecond)
	f.Wake(f.now)
	expect("after a wake-up", 0)
	f.ask(10, Effect{})
	f.Wake(f.now)
	f.Wake(f.now)
	expect("after more wake-ups", wakeInterval)
	f.wait(time.Second)
	f.begin()
	f.wait(30 * time.Millisecond)
	f.Wake(f.now)
	f.answer(10, Effect{})
	expect("after a wake-up that overtook the reply", 0)
	f.ask(10, Effect{Held: steward.MaxLease})
	expect("at the steward's limit", changeDelay)
	f.ask(10, Effect{})
	f.SlotsAdded(f.now)
	expect("with more slots", MinInterval)
}
