package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// nap is a network on which the first transfers take so long.
type nap struct {
	*script
	takes []time.Duration
}

func (n *nap) Place(context.Context, blobs.Claim, jobs.Blob, []peer.Member) ([]record.Envelope, error) {
	if len(n.takes) > 0 {
		time.Sleep(n.takes[0])
		n.takes = n.takes[1:]
	}
	return nil, nil
}

// TestSleepWhileStopping: Windows sleeps without waiting, and its clock goes on. What is finished is in the journal all the
// same when the machine is awake; only what a slow disk takes too long for is not, however long that is.
func TestSleepWhileStopping(t *testing.T) {
	for _, c := range []struct {
		takes []time.Duration
		lost  int
	}{{[]time.Duration{8 * time.Hour}, 0}, {[]time.Duration{3 * time.Second}, 2}, {[]time.Duration{12 * time.Second, 12 * time.Second}, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s := &script{}
			d := newScripted(t, 3, s)
			d.o.Blobs = &nap{s, c.takes}
			d.refresh(d.now)
			for _, sh := range d.shards {
				d.lent(sh, &gridv1.Run{Count: 1}, 1)
				outcome := (&record.Outcome{}).Encode()
				d.ended(sh.queue[0].bundle, record.UnitReport{Outcome: jobs.DigestOf(outcome)}, outcomeInMemory(outcome), d.now)
			}
			d.flushLast(t.Context(), 0)
			if len(d.finished) != c.lost || len(d.reports) != 3-c.lost {
				t.Errorf("transfers took %s: %d parts are lost, %d reports are journalled", c.takes, len(d.finished), len(d.reports))
			}
		})
	}
}
