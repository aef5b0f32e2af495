package gridclient

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
)

const (
	// CallTimeout is how long a peer may send nothing at all before it counts as off.
	CallTimeout = 5 * time.Second
	// hastyTimeout is CallTimeout for a peer that did not answer the last question.
	hastyTimeout = time.Second
	// hedgeAfter is how long an answer is waited for before another peer is asked as well.
	hedgeAfter = time.Second
)

// question is put to several peers, by their index.
type question struct {
	enough int           // answers that are wanted
	hedge  time.Duration // wait before another peer is asked as well
	ask    func(ctx context.Context, i int) error
}

// of asks as many of n peers at once as answers are wanted, and the next one whenever one failed or hedge has
// passed, so that peers that hang cost little time. It returns how many answered once that is enough or all
// were asked; what is still under way is broken off and waited for. With no answer the error says why.
func (q question) of(ctx context.Context, n int) (answers int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, n)
	asked, running := 0, 0
	next := func() {
		if i := asked; i < n {
			asked, running = asked+1, running+1
			go func() { done <- q.ask(ctx, i) }()
		}
	}
	for range q.enough {
		next()
	}
	hedge := time.NewTicker(q.hedge)
	defer hedge.Stop()
	for answers < q.enough && running > 0 {
		select {
		case e := <-done:
			running--
			if e == nil {
				answers++
				continue
			}
			if !isBusy(err) { // A busy peer explains more than one that is off.
				err = e
			}
			next()
		case <-hedge.C:
			next()
		}
	}
	cancel()
	for range running {
		if <-done == nil {
			answers++ // just in time
		}
	}
	if answers > 0 {
		err = nil
	}
	return answers, err
}

// Call runs f with a connection to a peer. Calls and streams on it end only when they stall. While the peer is busy, f runs again,
// so all its calls but the last must be safe to repeat.
func (g *Client) Call(ctx context.Context, m peer.Member, f func(context.Context, grpc.ClientConnInterface) error) error {
	return g.retryBusy(ctx, m.Role, busyTimeout, func() error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		timeout := CallTimeout
		if !m.ID.IsZero() && g.transfers.Health.IsSilent(m.ID) { // Without an ID, m is only an address.
			timeout = hastyTimeout
		}
		err := f(ctx, g.dialer.WatchedConn(m.Address, m.ID, timeout))
		if err == nil || ctx.Err() == nil { // A cancelled call shows nothing about the peer.
			g.transfers.Health.SetSilent(m.ID, errors.Is(err, rpc.ErrSilent))
		}
		return err
	})
}

// CallCoordinator makes one call to the coordinator. If it is unavailable, the error says that purpose needs it.
func (g *Client) CallCoordinator(ctx context.Context, purpose string, f func(context.Context, grpc.ClientConnInterface) error) error {
	m, err := g.coordinatorMember()
	if err == nil {
		err = g.Call(ctx, m, f)
	}
	return needsCoordinator(purpose, err)
}
