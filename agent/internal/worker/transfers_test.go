package worker

import (
	"testing"
	"time"
)

func TestStewardLearnsOfASlowTransferAtOnce(t *testing.T) {
	for size, isAnnounced := range map[int64]bool{1 << 10: false, 2 << 20: true} {
		withRig(t, func(r *rig) {
			r.limit.Store(64 << 10)
			r.submit(1)
			r.pass(3 * time.Second)
			defer r.beginDownload(size)()
			r.pass(time.Second)
			if got := r.sent()[len(r.sent())-1].GetTransferBytes(); (got == uint64(size)) != isAnnounced {
				t.Errorf("a download of %d bytes: the steward knows of %d", size, got)
			}
		})
	}
}
