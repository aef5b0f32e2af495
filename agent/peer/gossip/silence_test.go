package gossip

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
)

func probeOthers(t *testing.T, g *Gossip) []peer.Member {
	others := slices.DeleteFunc(g.Members(), func(m peer.Member) bool { return m.ID == g.ID() })
	return g.Probe(t.Context(), others, func(silent []peer.Member) bool { return len(silent) == 0 })
}

func TestSilentMemberIsExcludedLocallyUntilItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		all := p.run(4)
		began := time.Now()
		if silent := probeOthers(t, all[0]); len(silent) > 0 || time.Since(began) > pingInterval {
			t.Fatalf("a healthy pool took %s, and has the silent members %v", time.Since(began), silent)
		}

		p.net.Partition([]string{ip(0)}, []string{ip(3)}) // The others vouch for it, so memberlist never drops it.
		silent := probeOthers(t, all[0])
		if len(silent) != 1 || silent[0].ID != all[3].ID() {
			t.Fatalf("silent: %v", silent)
		}
		all[0].Exclude(silent)
		if time.Sleep(5 * time.Minute); len(all[0].Members()) != 3 || len(all[1].Members()) != 4 {
			t.Fatalf("the prober lists %d members, and another peer %d", len(all[0].Members()), len(all[1].Members()))
		}
		p.net.Heal()
		p.eventually(maxReprobe+probePings*pingInterval, "the member is back", func() bool { return complete(all) })
		if all[0].Exclude(silent); !complete(all) {
			t.Error("a member that has answered since the probe is excluded")
		}
	})
}

// deaf drops the packets that arrive.
type deaf struct{ net.PacketConn }

func (d deaf) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if _, _, err := d.PacketConn.ReadFrom(b); err != nil {
			return 0, nil, err
		}
	}
}

func TestMemberIsNotSilentIfOnlyUDPIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		p.run(2)
		g := p.startAs(p.options(2), func(g *Gossip) { g.opts.Packets = deaf{g.opts.Packets} })
		p.join(g, 0)
		if silent := probeOthers(t, g); len(g.Members()) != 3 || len(silent) > 0 {
			t.Errorf("of %v, %v are silent", g.Members(), silent)
		}
	})
}
