package connection

import (
	"context"
	"errors"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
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

// AskPeers calls ask for the first of n peers until enough have answered, as question.of does with the usual hedge.
func AskPeers(ctx context.Context, n, enough int, ask func(ctx context.Context, i int) error) (answers int, err error) {
	return question{enough: enough, hedge: hedgeAfter, ask: ask}.of(ctx, n)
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
			if !IsBusy(err) { // A busy peer explains more than one that is off.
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

// Method is a method expression of a generated gRPC client, such as gridv1.GroupsClient.List.
type Method[Service, Request, Reply any] = func(Service, context.Context, Request, ...grpc.CallOption) (Reply, error)

// Ask is Call for one request. service is the constructor of the method's generated client.
func (c *Conn) Ask[S, Q, R any](ctx context.Context, m peer.Member, service func(grpc.ClientConnInterface) S, method Method[S, Q, R], req Q, o ...grpc.CallOption) (reply R, err error) {
	err = c.Call(ctx, m, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = method(service(conn), ctx, req, o...)
		return err
	})
	return reply, err
}

// Call runs f with a connection to a peer. Calls and streams on it end only when they stall. While the peer is busy, f runs again,
// so all its calls but the last must be safe to repeat.
func (c *Conn) Call(ctx context.Context, m peer.Member, f func(context.Context, grpc.ClientConnInterface) error) error {
	return c.RetryBusy(ctx, m.Role, BusyTimeout, func() error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		timeout := CallTimeout
		if !m.ID.IsZero() && c.Transfers.Health.IsSilent(m.ID) { // Without an ID, m is only an address.
			timeout = hastyTimeout
		}
		err := f(ctx, c.dialer.WatchedConn(m.Address, m.ID, timeout))
		if err == nil || ctx.Err() == nil { // A cancelled call shows nothing about the peer.
			c.Transfers.Health.SetSilent(m.ID, errors.Is(err, rpc.ErrSilent))
		}
		return err
	})
}

// IsLocalError reports whether an error is this machine's, such as a full disk. Peers' errors have a kind; a name
// that the file system does not take is the fault of the PC that supplied it.
func IsLocalError(err error) bool {
	if errors.Is(err, syscall.ENAMETOOLONG) || errors.Is(err, syscall.EILSEQ) || errors.Is(err, syscall.EINVAL) {
		return false
	}
	kind := jobs.KindOf(err)
	return kind == jobs.Internal || kind == jobs.Exhausted
}
