package simnet_test

import (
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/simnet"
)

func TestLinkIsSharedByASubnet(t *testing.T) {
	const size, branch1, branch2 = 1 << 20, "10.0.4.1", "10.0.4.2"
	for name, test := range map[string]struct {
		rate    int64
		streams [][2]string
		takes   time.Duration
		in, out int64
	}{
		"one direction":    {size, [][2]string{{alice, branch1}, {bob, branch2}}, 2 * time.Second, 2 * size, 0},
		"both directions":  {size, [][2]string{{alice, branch1}, {branch2, bob}}, time.Second, size, size},
		"on the same side": {size, [][2]string{{alice, bob}, {branch1, branch2}}, 0, 0, 0},
		"unlimited":        {0, [][2]string{{alice, branch1}}, 0, size, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := simnet.New(0, 1)
				link, began := n.AddLink("10.0.4.0/24", test.rate), time.Now()
				var transfers sync.WaitGroup
				for _, ends := range test.streams {
					l := must[*simnet.Listener](t)(n.Host(ends[1]).Listen(0))
					near := must[net.Conn](t)(n.Host(ends[0]).Dial(t.Context(), l.Addr().String()))
					far := must[net.Conn](t)(l.Accept())
					transfers.Go(func() { _, _ = near.Write(make([]byte, size)) }) // The reader detects a failure.
					transfers.Go(func() {
						if _, err := io.CopyN(io.Discard, far, size); err != nil {
							t.Error(err)
						}
					})
				}
				transfers.Wait()
				if in, out := link.Bytes(); in != test.in || out != test.out || time.Since(began) != test.takes {
					t.Errorf("%d bytes in and %d out in %s, expected %d and %d in %s", in, out, time.Since(began), test.in, test.out, test.takes)
				}
			})
		})
	}
}
