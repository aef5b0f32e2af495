package link

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// delayedConn answers each call after a delay.
type delayedConn struct {
	grpc.ClientConnInterface
	delay time.Duration
}

func (c delayedConn) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	select {
	case <-time.After(c.delay):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// exchange calls a steward that answers after a delay, and returns how long the call took.
func (f *fixture) exchange(ctx context.Context, to peer.Member, delay time.Duration) (time.Duration, error) {
	f.stewards.Dial = func(string, jobs.AgentID) (grpc.ClientConnInterface, error) { return delayedConn{delay: delay}, nil }
	began := time.Now()
	_, err := f.stewards.Exchange(ctx, to, &gridv1.ExchangeRequest{})
	return time.Since(began), err
}

func TestTimeoutFollowsTheRoundTrip(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		roundTrips []time.Duration
		want       time.Duration
	}{
		"no answer yet":         {nil, 10 * s},
		"a fast link":           {[]time.Duration{s}, 10 * s},
		"a busy link":           {[]time.Duration{5 * s}, 15 * s},
		"a saturated link":      {[]time.Duration{5 * s, 12 * s, 19 * s}, 20 * s},
		"a link that recovered": {[]time.Duration{9 * s, s}, 10 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture()
			for _, roundTrip := range test.roundTrips {
				if _, err := f.exchange(t.Context(), f.order[0], roundTrip); err != nil {
					t.Errorf("%s: an answer after %s is lost: %v", name, roundTrip, err)
				}
			}
			for range 2 { // A timeout does not extend the next one.
				for rank, want := range []time.Duration{test.want, 10 * s} {
					if took, err := f.exchange(t.Context(), f.order[rank], time.Hour); err == nil || took != want {
						t.Errorf("%s: the call to hung steward %d ends after %s with %v, expected %s", name, rank, took, err, want)
					}
				}
			}
		})
	}
}

func TestLongestTimeoutsEndBeforeTheLeases(t *testing.T) {
	f := newFixture()
	f.ask(1, Effect{GotWork: true})
	renewed := f.now
	for f.now = f.Status(true, f.now).HeartbeatAt; f.begin() == 0; f.now = f.Status(true, f.now).HeartbeatAt {
		f.wait(maxTimeout)
		f.Failed(context.DeadlineExceeded, true, f.now)
	}
	if took := f.now.Sub(renewed); took >= steward.DefaultTTL {
		t.Errorf("the next steward is called %s after the last renewal", took)
	}
}
