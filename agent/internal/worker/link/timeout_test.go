package link

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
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
		roundTrips  []time.Duration
		pause, want time.Duration
	}{
		"no answer yet":              {nil, 0, 10 * s},
		"a fast link":                {[]time.Duration{s}, 0, 10 * s},
		"a saturated link":           {[]time.Duration{3 * s, 19 * s, 19 * s, 19 * s, 19 * s, 19 * s}, 0, 20 * s},
		"a link that begins to fill": {[]time.Duration{3 * s / 2, 11 * s}, 0, 20 * s},
		"a gap between transfers":    {[]time.Duration{9 * s, s, 12 * s, s}, 0, 20 * s},
		"a link that recovered":      {[]time.Duration{9 * s, s}, time.Minute, 10 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture()
			for _, roundTrip := range test.roundTrips {
				if _, err := f.exchange(t.Context(), f.order[0], roundTrip); err != nil {
					t.Errorf("%s: an answer after %s is lost: %v", name, roundTrip, err)
				}
			}
			time.Sleep(test.pause)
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
