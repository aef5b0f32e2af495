// Package batch schedules the transfers of a job's blobs. Small blobs, whose cost is round trips and disk syncs, go
// eight at a time. Large ones go three at a time, so that one travels while another waits for the disk.
package batch

import (
	"cmp"
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"idlegrid/jobs"
)

const (
	// width is the maximum number of concurrent transfers, which is what a peer allows one caller.
	width = 8
	// window is the maximum number of bytes in concurrent transfers, unless there are at most minWidth of them.
	window   = 2 << 20
	minWidth = 3
)

// Transfer calls send for each blob and stops at the first error. It returns the number of blobs that were sent.
func Transfer(ctx context.Context, list []jobs.Blob, send func(context.Context, jobs.Blob) error) (int, error) {
	group, running := errgroup.WithContext(ctx)
	room := semaphore.NewWeighted(window)
	var sent atomic.Int64
	for i, b := range list {
		weight := min(max(b.Size, window/width), window/minWidth)
		if i == 0 {
			weight = window // The first goes alone, so that a peer that refuses everything costs one attempt.
		}
		if room.Acquire(running, weight) != nil {
			break
		}
		group.Go(func() error {
			if err := send(running, b); err != nil {
				return err // The room stays taken, so that no further transfer starts.
			}
			sent.Add(1)
			room.Release(weight)
			return nil
		})
	}
	err := cmp.Or(group.Wait(), context.Cause(ctx))
	return int(sent.Load()), err
}
