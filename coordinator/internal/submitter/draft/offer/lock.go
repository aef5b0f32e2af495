package offer

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs/await"
)

const (
	lockFile  = "lock"
	lockRetry = 50 * time.Millisecond
	// The holder of the lock updates the file's time at each heartbeat. Without one for heartbeatTimeout, it counts as stopped.
	heartbeat        = 500 * time.Millisecond
	heartbeatTimeout = 3 * time.Second
)

// lock waits until no other process is asking a question. It does not wait for one that the user has stopped with Ctrl-Z.
func (a Answers) lock(ctx context.Context) (unlock func() error, _ error) {
	if err := durable.PrivateFolder(a.dir); err != nil {
		return nil, err
	}
	l := flock.New(filepath.Join(a.dir, lockFile))
	for lastBeat, deadline := (time.Time{}), time.Now().Add(heartbeatTimeout); ; {
		if isLocked, err := l.TryLock(); err != nil {
			return nil, err
		} else if isLocked {
			return holdWithHeartbeat(l), nil
		}
		if info, err := os.Stat(l.Path()); err == nil && !info.ModTime().Equal(lastBeat) {
			lastBeat, deadline = info.ModTime(), time.Now().Add(heartbeatTimeout)
		} else if time.Now().After(deadline) {
			return l.Close, nil
		}
		if !await.Sleep(ctx, lockRetry) {
			return nil, context.Cause(ctx)
		}
	}
}

func holdWithHeartbeat(l *flock.Flock) (unlock func() error) {
	var beating sync.WaitGroup
	released := make(chan struct{})
	beating.Go(func() {
		for {
			select {
			case <-released:
				return
			case now := <-time.After(heartbeat):
				_ = os.Chtimes(l.Path(), now, now) // At worst, another command asks at the same time.
			}
		}
	})
	return func() error {
		close(released)
		beating.Wait()
		return l.Close()
	}
}
