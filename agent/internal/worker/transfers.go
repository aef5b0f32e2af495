package worker

import (
	"time"

	"idlegrid/agent/peer/steward"
)

// notableTransfer is the estimated transfer time from which stewards are notified at once, so that they extend the lease in time.
const notableTransfer = 5 * time.Second

// notableBytes is the size from which that is done on any link, because its speed may not be known yet.
const notableBytes = 1 << 20

// transferBytes returns the size of the running downloads and of the results that are not durable yet. They share one link,
// so each delays the leases of all jobs.
func (w *Worker) transferBytes() uint64 {
	return uint64(w.downloading.Load() + int64(w.outbox.Backlog()))
}

func (w *Worker) networkRate() uint64 {
	if w.o.Storage.NetworkRate == nil {
		return 0
	}
	return uint64(w.o.Storage.NetworkRate())
}

func (w *Worker) isNotable(bytes uint64) bool {
	return bytes >= notableBytes || steward.TransferTime(bytes, w.networkRate()) >= notableTransfer
}

// beginDownload counts a download until end is called. Any goroutine may call it.
func (w *Worker) beginDownload(size int64) (end func()) {
	if w.isNotable(uint64(w.downloading.Add(size))) {
		w.loop.Nudge()
	}
	return func() { w.downloading.Add(-size) }
}

// announceTransfers schedules a heartbeat for the shards whose steward knows of much less than the pending transfers.
func (w *Worker) announceTransfers(shards []*shard) {
	bytes := w.transferBytes()
	for _, s := range shards {
		if s.leases.Held() > 0 && bytes >= 2*s.announcedBytes && w.isNotable(bytes) {
			s.announcedBytes = bytes
			s.link.MarkChanged()
			w.loop.Nudge()
		}
	}
}
