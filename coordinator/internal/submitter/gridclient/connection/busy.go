package connection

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
	// BusyTimeout is how long a call is retried while its peer is busy.
	BusyTimeout = 2 * time.Minute
	// busyNoticeAfter is the wait after which Options.OnBusy is called.
	busyNoticeAfter = 15 * time.Second
)

// IsBusy reports whether a call failed because its peer has too much to do, rather than because it is off.
func IsBusy(err error) bool { return rpc.IsBusy(err) || errors.Is(err, rpc.ErrOverloaded) }

// RetryBusy is rpc.RetryBusy with messages for the user.
func (c *Conn) RetryBusy(ctx context.Context, role peer.Role, timeout time.Duration, call func() error) error {
	name, start := "a peer", time.Now()
	if role == peer.Coordinator {
		name = "the coordinator"
	}
	refusals := 0
	err := rpc.RetryBusy(ctx, timeout, func() error {
		err := call()
		if rpc.IsBusy(err) {
			if refusals++; refusals > 1 && time.Since(start) >= busyNoticeAfter && c.options.OnBusy != nil {
				c.busyNotice.Do(func() { c.options.OnBusy(fmt.Sprintf("%s is busy, retrying: %v", name, err)) })
			}
		}
		return err
	})
	switch {
	case !IsBusy(err):
		return err
	case ctx.Err() != nil:
		return jobs.Errorf(jobs.KindOf(err), "%w while %s was busy: %w", context.Cause(ctx), name, err)
	}
	return jobs.WithHint(fmt.Errorf("%s is still busy after %v: %w", name, time.Since(start).Round(time.Second), err),
		"run fewer commands at once, or try again later")
}

// IsReachable reports whether any peer answers now.
func (c *Conn) IsReachable(ctx context.Context) bool { return IsAnswer(c.RefreshPool(ctx)) }

// IsAnswer reports whether a call with this result has reached a peer.
func IsAnswer(err error) bool { return err == nil || IsBusy(err) || jobs.KindOf(err) == jobs.Denied }
