package blobs

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// hedgeAfter is how long a source may leave a request unanswered before the next one is asked too.
const hedgeAfter = 2 * time.Second

// hedge is the requests of one download that wait for their first bytes. A silent peer keeps its request, because it may have the
// only copy.
type hedge struct {
	client  *Client
	since   time.Time // Timeouts of other downloads count from then on. This one may be queued behind them.
	pending []*attempt
	results chan *attempt
}

// attempt is one call of openSource.
type attempt struct {
	member peer.Member
	cancel context.CancelFunc
	source *source
	err    error

	isOverdue   atomic.Bool
	hasAnswered atomic.Bool // On a slow link, the first message may still take long.
}

// start sends a request to a member. The meter is optional.
func (h *hedge) start(ctx context.Context, m peer.Member, request *gridv1.GetRequest, meter *meter) {
	ctx, cancel := context.WithCancel(ctx)
	a := &attempt{member: m, cancel: cancel}
	h.pending = append(h.pending, a)
	go func() {
		if a.source, a.err = h.client.openSource(ctx, a, request, meter); a.err != nil {
			cancel()
		}
		h.results <- a
	}()
}

// watch records in health whether the request that is about to be sent gets a timely answer. Call end with the result.
func (a *attempt) watch(health *peer.Health) (end func(error)) {
	timer := time.AfterFunc(hedgeAfter, func() {
		if a.isOverdue.Store(true); !a.hasAnswered.Load() {
			health.TimedOut(a.member.ID)
		}
	})
	return func(err error) {
		if timer.Stop(); err == nil || jobs.KindOf(err) == jobs.NotFound || jobs.KindOf(err) == jobs.Exhausted {
			health.Answered(a.member.ID)
		}
	}
}

func (h *hedge) isAsking(m peer.Member) bool {
	return slices.ContainsFunc(h.pending, func(a *attempt) bool { return a.member.ID == m.ID })
}

// count returns how many requests may soon succeed, and how many wait for a silent peer.
func (h *hedge) count() (live, lost int) {
	for _, a := range h.pending {
		if !a.hasAnswered.Load() && (a.isOverdue.Load() || h.client.Health.Timeouts(a.member.ID, h.since) > 0) {
			lost++
		}
	}
	return len(h.pending) - lost, lost
}

// next returns the next attempt that ends, or nil after the timeout.
func (h *hedge) next(timeout time.Duration) *attempt {
	select {
	case a := <-h.results:
		h.pending = slices.DeleteFunc(h.pending, func(other *attempt) bool { return other == a })
		return a
	case <-time.After(timeout):
		return nil
	}
}

// stop ends the remaining requests, and returns their members.
func (h *hedge) stop() (abandoned []peer.Member) {
	for _, a := range h.pending {
		a.cancel()
		abandoned = append(abandoned, a.member)
	}
	for range h.pending {
		if a := <-h.results; a.err == nil {
			a.source.close()
		}
	}
	return abandoned
}
