package wake

import (
	"context"
	"encoding/hex"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// wire records the broadcasts in the subnet 10.0.0.0/22.
type wire struct {
	mu      sync.Mutex
	to      []netip.AddrPort
	packets [][]byte
}

func (*wire) Subnets() ([]netip.Prefix, error) {
	return []netip.Prefix{netip.MustParsePrefix("10.0.0.0/22")}, nil
}

func (w *wire) Broadcast(to netip.AddrPort, packet []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.to, w.packets = append(w.to, to), append(w.packets, packet)
	return nil
}

func (w *wire) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.packets)
}

func TestRelay(t *testing.T) {
	var lan wire
	r := newRelay(&lan, []netip.Prefix{netip.MustParsePrefix("10.5.0.0/24")})
	elsewhere := func(n int, address string) *Notice {
		pc := sleeper(n)
		pc.Address, pc.Subnet = netip.MustParseAddrPort(address+":7745"), netip.MustParsePrefix("10.0.0.0/8")
		return pc
	}
	awake := sleeper(4)
	awake.Availability = nil
	for i, step := range []struct {
		pc   *Notice
		want jobs.ErrorKind // of the refusal
		sent bool
	}{
		{pc: sleeper(1), sent: true},
		{pc: sleeper(1), want: jobs.Exhausted},
		{pc: elsewhere(2, "10.5.0.9"), sent: true},
		{pc: elsewhere(3, "10.6.0.9"), want: jobs.NotFound},
		{pc: awake, want: jobs.Denied},
	} {
		if err := r.send(step.pc, evening); (err == nil) != step.sent || err != nil && jobs.KindOf(err) != step.want {
			t.Errorf("step %d: %v", i, err)
		}
	}
	want := []netip.AddrPort{netip.MustParseAddrPort("10.0.3.255:9"), netip.MustParseAddrPort("10.5.0.255:9")}
	if !slices.Equal(lan.to, want) || hex.EncodeToString(lan.packets[0]) != "ffffffffffff"+strings.Repeat("020000000001", 16) {
		t.Errorf("sent to %v: %x", lan.to, lan.packets)
	}
	for n := 10; n < 200; n++ {
		_ = r.send(sleeper(n), evening)
	}
	if lan.count() != packetBurst {
		t.Errorf("%d packets at once", lan.count())
	}
}

// calling is a waker that knows one sleeping PC, and sends its packets through a relay.
type calling struct {
	*Waker
	pc, relayBoard *Board
	lan            wire

	mu       sync.Mutex
	answers  bool
	outcomes []bool
}

func whileCalling(t *testing.T, test func(*pool, *calling)) {
	t.Helper()
	inPool(t, func(p *pool) {
		c, own := &calling{pc: p.asleep(), relayBoard: p.board(peer.Office)}, p.board(peer.AlwaysOn)
		p.sync(own, c.pc)
		relay := NewWaker(WakerOptions{Board: c.relayBoard, LAN: &c.lan})
		c.Waker = NewWaker(WakerOptions{
			Board: own, Log: quietLog, Members: func() []peer.Member { return []peer.Member{member(1, "10.0.1.200")} },
			Dial: func(string, jobs.AgentID) (grpc.ClientConnInterface, error) { return direct{waker: relay}, nil },
			CallOnce: func(_ string, _ jobs.AgentID, call func(grpc.ClientConnInterface) error) error {
				c.mu.Lock()
				defer c.mu.Unlock()
				if !c.answers || c.lan.count() == 0 {
					return errors.New("asleep")
				}
				return call(direct{})
			},
			Report: func(_ context.Context, _ jobs.AgentID, answered bool) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.outcomes = append(c.outcomes, answered)
			},
		})
		ctx, cancel := context.WithCancel(p.t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.Run(ctx) })
		defer running.Wait()
		defer cancel()
		test(p, c)
	})
}

// want asks for a PC every five seconds, as a steward does, and returns the outcomes so far.
func (c *calling) want(d time.Duration, lessees ...jobs.AgentID) []bool {
	need := newScene().Need
	need.Work = Work{Waiting: 1, Lessees: lessees}
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
		c.Wake(need)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.outcomes)
}

func TestWakerBacksOffFromAPCThatDoesNotAnswer(t *testing.T) {
	whileCalling(t, func(_ *pool, c *calling) {
		// The attempts start after 0, 11, 32, 73 and 154 minutes.
		if outcomes := c.want(2 * time.Hour); !slices.Equal(outcomes, make([]bool, 4)) || c.lan.count() != 4*6 || c.Busy() {
			t.Errorf("%d packets, with the outcomes %v", c.lan.count(), outcomes)
		}
	})
}

func TestWakerIgnoresPausesFromAWrongDate(t *testing.T) {
	whileCalling(t, func(_ *pool, c *calling) {
		ahead := wallClock().AddDate(0, 0, 5)
		c.history[c.pc.self] = &history{pc: c.pc.of(c.pc.self), comingUntil: ahead, skipUntil: ahead, futile: map[jobs.JobID]time.Time{testJob: ahead}}
		if c.Busy() || len(c.want(5*time.Minute)) != 1 {
			t.Errorf("the PC is not woken: %d packets", c.lan.count())
		}
	})
}

func TestWakerRepeatsAWakeOnlyIfItWasUseful(t *testing.T) {
	for tookUnit, want := range map[bool]int{false: 1, true: 2} {
		whileCalling(t, func(_ *pool, c *calling) {
			c.answers = true
			c.want(5 * time.Second)
			if !c.Busy() {
				t.Error("the PC does not count as on its way")
			}
			if tookUnit {
				c.want(5*time.Second, c.pc.self)
			}
			if outcomes := c.want(20 * time.Minute); len(outcomes) != want || slices.Contains(outcomes, false) || c.lan.count() != want {
				t.Errorf("took a unit: %t; %d packets, with the outcomes %v", tookUnit, c.lan.count(), outcomes)
			}
		})
	}
}

func TestHowLongAGreetedPCIsAwaited(t *testing.T) {
	type greeting struct {
		after   time.Duration
		waiting bool
		err     error
	}
	for name, c := range map[string]struct {
		greetings []greeting
		want      time.Duration // from the last greeting
	}{
		"accepted":                    {[]greeting{{}}, startTime},
		"refused":                     {[]greeting{{err: errors.New("refused")}}, 0},
		"repeated":                    {[]greeting{{}, {after: time.Second}}, startTime - time.Second},
		"repeated while the PC waits": {[]greeting{{}, {after: time.Second, waiting: true}}, startTime},
		"woken again":                 {[]greeting{{}, {after: time.Hour}}, startTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			var g greeting
			w := NewWaker(WakerOptions{Greeted: func(context.Context, string) (bool, error) { return g.waiting, g.err }})
			ctx := rpc.WithCaller(t.Context(), identity.Caller{Role: peer.Agent, NotAfter: time.Now().Add(24 * time.Hour)})
			for _, g = range c.greetings {
				time.Sleep(g.after)
				if reply, err := w.Greet(ctx, &gridv1.GreetRequest{}); !errors.Is(err, g.err) || reply.GetWaiting() != g.waiting {
					t.Fatalf("%s: Greet returned %v and %v", name, reply, err)
				}
			}
			for elapsed := time.Duration(0); elapsed <= c.want; elapsed += time.Second {
				s := Situation{Now: wallClock().Add(elapsed)}
				if w.recall(Need{}, &s); s.Awaited != (elapsed < c.want) {
					t.Fatalf("%s: Awaited is %t after %s, and should last %s", name, s.Awaited, elapsed, c.want)
				}
			}
		})
	}
}

func TestRelayObeysTheNewestNotice(t *testing.T) {
	whileCalling(t, func(p *pool, c *calling) {
		must(c.pc.Publish(Content{})) // It woke and was shut down, which only the relay knows.
		p.sync(c.pc, c.relayBoard)
		if outcomes := c.want(5 * time.Minute); len(outcomes) > 0 || c.lan.count() > 0 {
			t.Errorf("%d packets, with the outcomes %v", c.lan.count(), outcomes)
		}
	})
}
