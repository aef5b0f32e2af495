package gridclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
)

const (
	// busyTimeout is how long a call is retried while its peer is busy.
	busyTimeout = 2 * time.Minute
	// uploadBusyTimeout replaces it in a submission, which may have to wait for the large uploads of others.
	uploadBusyTimeout = 30 * time.Minute
	// busyNoticeAfter is the wait after which Options.OnBusy is called.
	busyNoticeAfter = 15 * time.Second
)

// isBusy reports whether a call failed because its peer has too much to do, rather than because it is off.
func isBusy(err error) bool { return rpc.IsBusy(err) || errors.Is(err, rpc.ErrOverloaded) }

// retryBusy is rpc.RetryBusy with messages for the user.
func (g *Client) retryBusy(ctx context.Context, role peer.Role, timeout time.Duration, call func() error) error {
	name, start := "a peer", time.Now()
	if role == peer.Coordinator {
		name = "the coordinator"
	}
	refusals := 0
	err := rpc.RetryBusy(ctx, timeout, func() error {
		err := call()
		if rpc.IsBusy(err) {
			if refusals++; refusals > 1 && time.Since(start) >= busyNoticeAfter && g.options.OnBusy != nil {
				g.busyNotice.Do(func() { g.options.OnBusy(fmt.Sprintf("%s is busy, retrying: %v", name, err)) })
			}
		}
		return err
	})
	switch {
	case !isBusy(err):
		return err
	case ctx.Err() != nil:
		return jobs.Errorf(jobs.KindOf(err), "%w while %s was busy: %w", context.Cause(ctx), name, err)
	}
	return jobs.WithHint(fmt.Errorf("%s is still busy after %v: %w", name, time.Since(start).Round(time.Second), err),
		"run fewer commands at once, or try again later")
}
