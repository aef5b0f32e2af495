package collect

import (
	"context"
	"maps"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs/ledger"
)

// releaseBytes is the least amount of downloaded packs that is worth a disk sync and a record.
const releaseBytes = 32 << 20

// release lets the agents delete those of the packs whose units are all in the folder. It deletes data, so the order matters: the
// units are written, then synced to disk, and only then released.
func (c *collector) release(ctx context.Context, packs map[job.Pack]bool) error {
	sink := c.sink
	if tee, ok := sink.(Tee); ok {
		sink = tee.Sink
	}
	folder, ok := sink.(*Folder)
	if !ok || sizeOf(packs) < releaseBytes {
		return nil
	}
	if err := c.keepUnwritten(packs); err != nil || sizeOf(packs) < releaseBytes {
		return err
	}
	if err := folder.open.Sync(); err != nil {
		folder.verified = time.Time{} // The disk may have lost any unit, so the next round checks all of them.
		return err
	}
	if len(c.released) == 0 {
		c.note("keep " + folder.Dir + ": agents that run out of space may now delete results that are saved there")
	}
	if err := c.job.Release(ctx, slices.Collect(maps.Keys(packs))); err != nil {
		return err
	}
	maps.Copy(c.released, packs)
	return nil
}

// keepUnwritten removes the packs that have a unit which is not in the folder. It reads all units again, because a report that arrived
// during the round may have units in a window that was already passed.
func (c *collector) keepUnwritten(packs map[job.Pack]bool) error {
	return c.job.EachWindow(func(w *job.Window) error {
		for i := range w.Units {
			if c.rows.At(w.First+uint64(i)).Status != ledger.Accepted {
				delete(packs, w.Units[i].Pack())
			}
		}
		return nil
	})
}

func sizeOf(packs map[job.Pack]bool) (size int64) {
	for p := range packs {
		size += p.Blob.Size
	}
	return size
}
