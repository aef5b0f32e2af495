package blobs_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func silentPeers(n *network, count int) (list []*node) {
	for i := range count {
		list = append(list, n.fake(fmt.Sprint("silent ", i), &fake{get: sends(true)}))
	}
	return list
}

func TestSilentHoldersDelayLittle(t *testing.T) {
	for _, test := range []struct {
		silent, blobs int
		within        time.Duration
	}{{1, 1, 2500 * time.Millisecond}, {2, 1, 5 * time.Second}, {2, 32, 5 * time.Second}, {30, 1, 12 * time.Second}} {
		inBubble(t, func(t *testing.T, n *network) {
			holder := n.honest("holder")
			from := members(append(silentPeers(n, test.silent), holder)...)
			_, c := n.client(0)
			fetchAll := func(seed int) time.Duration {
				var work sync.WaitGroup
				began := time.Now()
				for i := range test.blobs {
					b := blobstest.Put(t, holder.store, job, randomBytes(byte(seed+i), 1000))
					work.Go(func() {
						if err := c.Fetch(t.Context(), blobs.For(job), b, from); err != nil {
							t.Error(err)
						}
					})
				}
				work.Wait()
				return time.Since(began)
			}
			first, second := fetchAll(0), fetchAll(100)
			t.Logf("figure: %d silent holders delay %d blobs by %s, and the next by %s", test.silent, test.blobs, first, second)
			if first > test.within || test.silent <= 2 && second > 0 {
				t.Errorf("expected %s, and no delay afterwards", test.within)
			}
		})
	}
}

func TestLateHolderOfTheOnlyCopy(t *testing.T) {
	data := randomBytes(1, 1<<20)
	refuses := func(kind jobs.ErrorKind) func(gridv1.Blobs_GetServer) error {
		return func(gridv1.Blobs_GetServer) error { return jobs.Errorf(kind, "no") }
	}
	for name, other := range map[string]func(gridv1.Blobs_GetServer) error{
		"lacks it": refuses(jobs.NotFound), "is busy": refuses(jobs.Exhausted), "is silent": sends(true),
		"breaks off": breaksOffAfter(data[:10]), "lies": sendsAll(randomBytes(2, len(data))),
	} {
		t.Run("the other "+name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				late := n.fake("late", &fake{get: func(s gridv1.Blobs_GetServer) error {
					time.Sleep(10 * time.Second)
					return sendsAll(data)(s)
				}})
				_, c := n.client(0)
				if err := c.Fetch(t.Context(), blobs.For(job), blobstest.BlobOf(data), members(late, n.fake("other", &fake{get: other}))); err != nil {
					t.Error(err)
				}
				if c.Health.Timeouts(late.ID, time.Time{}) != 0 {
					t.Error("the holder has answered, but still counts as silent")
				}
			})
		})
	}
}

func TestSlowLinkIsNotSilence(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		first, second := n.honest("first"), &fake{get: sends(true)}
		b := blobstest.Put(t, first.store, job, randomBytes(1, 64<<10))
		n.limitLink(8 << 10)
		_, c := n.client(0)
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(first, n.fake("second", second))); err != nil || second.gets > 0 {
			t.Errorf("%d requests to the second source: %v", second.gets, err)
		}
	})
}
