// Package power keeps a PC awake while it works, sets wake timers, suspends the PC, and reads its power settings.
//
// # When a suspend is refused
//
// System.Suspend first measures the traffic for 5 s (trafficSample). It returns ErrInUse if a disk moves more than 1 MiB/s, or the network
// more than 100 KiB/s (maxIdleDiskRate, maxIdleNetworkRate). Those rates are above logging and gossip, and below a backup over a slow
// uplink. It also returns ErrInUse if another program prevents sleep and, on Linux, if APT installs packages or a shutdown is scheduled.
package power

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"idlegrid/jobs/await"
)

const (
	// reason appears in the system's list of programs that prevent sleep.
	reason = "Running work units (policy key keep_awake or wake)"

	callTimeout = 3 * time.Second
	retryAfter  = time.Minute
)

// System is the operating system's power management.
type System struct {
	Bus  string // Linux only: the address of the system D-Bus; empty for the default
	Root string // Linux only, for tests: a folder whose proc has the disk and network counters
}

// Keeper prevents sleep on request. It never keeps the display on.
type Keeper struct {
	wanted  atomic.Bool
	changed chan struct{}
	stop    context.CancelFunc
	done    chan struct{}
}

// Inhibitor prevents sleep until release is called. See System.Inhibit.
type Inhibitor func(context.Context) (release func() error, err error)

// NewKeeper returns a Keeper that allows sleep at first. The caller must close it.
func NewKeeper(inhibit Inhibitor, log *slog.Logger) *Keeper {
	ctx, stop := context.WithCancel(context.Background())
	k := &Keeper{changed: make(chan struct{}, 1), stop: stop, done: make(chan struct{})}
	go func() {
		defer close(k.done)
		k.run(ctx, inhibit, log)
	}()
	return k
}

// Set prevents or allows sleep. It does not block, so it cannot delay the reaction to the owner's input.
func (k *Keeper) Set(awake bool) {
	if k.wanted.Swap(awake) != awake {
		await.Wake(k.changed)
	}
}

// Close allows sleep again.
func (k *Keeper) Close() {
	k.stop()
	<-k.done
}

func (k *Keeper) run(ctx context.Context, inhibit Inhibitor, log *slog.Logger) {
	for warned := false; k.await(ctx, true); {
		release, err := inhibit(ctx)
		if err == nil {
			warned = false
			k.await(ctx, false)
			if err := release(); err != nil {
				log.Warn("cannot release the sleep inhibitor", "err", err)
			}
			continue
		}
		if !warned && ctx.Err() == nil {
			warned = true
			log.Warn("cannot keep this PC awake", "err", err, "hint", "run gridagent doctor")
		}
		await.Sleep(ctx, retryAfter)
	}
}

// await waits until Set has the given value. It returns false if ctx ends first.
func (k *Keeper) await(ctx context.Context, awake bool) bool {
	for k.wanted.Load() != awake && ctx.Err() == nil {
		await.Next(ctx, k.changed)
	}
	return ctx.Err() == nil
}

// earlier returns the shorter of two timeouts, where zero means never.
func earlier(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
