package rpc

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	gridv1 "idlegrid/proto/grid/v1"
)

// These texts mark the errors of kind Exhausted that end when other callers finish. They are part of the protocol, because a
// full disk has the same kind.
const (
	BusyTransfers   = "too many transfers at once"
	BusySubmissions = "jobs are being uploaded"
	BusyRelay       = "the coordinator already relays"
)

const (
	// The longest pause between two attempts doubles from firstBusyPause to maxBusyPause.
	firstBusyPause = 100 * time.Millisecond
	maxBusyPause   = 2 * time.Second
	// unconfirmedTimeout is how long errHandshakeLimit alone is retried. A port forwarder whose target is off causes it too.
	unconfirmedTimeout = 20 * time.Second
)

// ErrDropped means that a peer accepted a connection and closed it during the handshake, as it does when it is busy.
var ErrDropped = errors.New("it closed the connection")

// A listener closes a connection without giving a reason. The moment at which it does so identifies the limit.
var (
	errHandshakeLimit  = errors.New("too many connections from this address are being set up, or it is off behind a port forwarder")
	errConnectionLimit = errors.New("it has too many connections of this login or in total, or is stopping")
	errCallLimit       = errors.New("it closed the connection, as it does when a login makes too many calls at once")
)

// repeatable are the methods that may be called again when it is unknown whether the peer has executed them. They only read, or
// store something under the digest of its content.
var repeatable = []string{
	pingMethod,
	gridv1.Blobs_Get_FullMethodName,
	gridv1.Blobs_Put_FullMethodName,
	gridv1.Coordinator_Submit_FullMethodName,
	gridv1.Groups_List_FullMethodName,
	gridv1.Inventory_Platforms_FullMethodName,
	gridv1.Members_List_FullMethodName,
	gridv1.Records_Pull_FullMethodName,
	gridv1.Records_Push_FullMethodName,
	gridv1.Relay_Connect_FullMethodName,
	gridv1.Steward_Summary_FullMethodName,
}

// IsBusy reports whether a call failed at a peer's limit on concurrent work, and can safely be repeated.
// Of joined errors, one is enough.
func IsBusy(err error) bool {
	return isMarkedBusy(err) || errors.Is(err, ErrDropped) || errors.Is(err, errCallLimit)
}

func isMarkedBusy(err error) bool {
	switch e := err.(type) { //nolint:errorlint // errors.As would find only the first of several.
	case nil:
		return false
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), isMarkedBusy)
	case *jobs.Error:
		marked := func(text string) bool { return strings.Contains(e.Error(), text) }
		if e.Kind == jobs.Exhausted && slices.ContainsFunc([]string{BusyTransfers, BusySubmissions, BusyRelay}, marked) {
			return true
		}
	}
	return isMarkedBusy(errors.Unwrap(err))
}

// WorthRetrying reports whether a peer that has been failing with err for some time should still be treated as busy.
func WorthRetrying(err error, elapsed time.Duration) bool {
	return IsBusy(err) && (elapsed < unconfirmedTimeout || !errors.Is(err, errHandshakeLimit))
}

// RetryBusy repeats call after random pauses while the peer is busy, until the timeout has passed or ctx ends. It returns the
// last error.
func RetryBusy(ctx context.Context, timeout time.Duration, call func() error) error {
	var first, confirmed time.Time // the first refusal, and the last one that came from the peer for certain
	retry := backoff.Doubling{First: firstBusyPause, Max: maxBusyPause}
	for pause := retry.First; ; pause = retry.Next(pause) {
		err := call()
		if first.IsZero() {
			first = time.Now()
		}
		if confirmed.IsZero() || !errors.Is(err, errHandshakeLimit) {
			confirmed = time.Now()
		}
		if !WorthRetrying(err, time.Since(confirmed)) || time.Since(first) >= timeout {
			return err
		}
		if !await.Sleep(ctx, rand.N(pause)) {
			return err
		}
	}
}

// closedByPeer reports whether a read or write failed because the other end closed the connection.
func closedByPeer(err error) bool {
	op, isOp := errors.AsType[*net.OpError](err)
	reset := isOp && (op.Op == "read" || op.Op == "write") && !op.Timeout() && !errors.Is(err, net.ErrClosed)
	return reset || errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) // A relayed connection is a pipe.
}

// explainDrop blames a limit if the peer has closed a new connection. It does not wrap err, because the reader of a stream would
// take io.EOF for its regular end.
func explainDrop(err, limit error) error {
	if !closedByPeer(err) {
		return err
	}
	return jobs.Errorf(jobs.Unavailable, "%w: %w", ErrDropped, limit)
}
