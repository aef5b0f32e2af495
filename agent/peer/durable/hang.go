package durable

import (
	"context"
	"errors"
	"time"

	"idlegrid/jobs/await"
)

const (
	// overdueAfter is how long a write may take before the disk is tested. The write alone proves nothing, because it may be large, or
	// wait behind others.
	overdueAfter = 10 * time.Second
	// hangSeconds is how long the test's single small sync may take. Operating systems allow a disk about as long for a command.
	hangSeconds = 30
)

// ErrHung is the error of a disk that has stopped answering.
var ErrHung = errors.New("its disk does not answer")

// WatchForHangs calls probe whenever a write is overdue, and fails the disk with ErrHung if that does not return either. probe must do
// one small write and sync. WatchForHangs returns when ctx ends, even if a probe is still blocked.
func (d *Disk) WatchForHangs(ctx context.Context, probe func() error) {
	for await.Next(ctx, d.overdue) {
		if d.Err() != nil {
			continue
		}
		result := make(chan error, 1)
		go func() { result <- d.try(probe) }()
		if err := awaitProbe(ctx, result); err != nil {
			d.set(err)
		}
	}
}

// awaitProbe counts seconds instead of reading a clock, so that time in which the machine slept or gave this process no CPU does not count.
func awaitProbe(ctx context.Context, result <-chan error) error {
	for range hangSeconds {
		select {
		case <-ctx.Done():
			return nil
		case err := <-result:
			return err
		case <-time.After(time.Second):
		}
	}
	return ErrHung
}
