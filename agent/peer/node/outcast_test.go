package node

import (
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// death is the packet by which whoever has the gossip key makes a member look dead for good: it objects under the next
// incarnation number, which is 0.
func death(p *pool, n *Node) []byte {
	name := fmt.Sprintf("%s.%d", n.ID(), n.Store.Boot())
	var body []byte
	p.must(codec.NewEncoderBytes(&body, &codec.MsgpackHandle{}).Encode(struct {
		Incarnation uint32
		Node, From  string
	}{math.MaxUint32, name, "somebody"}))
	block, err := aes.NewCipher(n.grid.Load().GossipKeys[0])
	p.must(err)
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	p.must(err)
	return gcm.Seal([]byte{1}, nil, append([]byte{5}, body...), nil)
}

// TestOutcast: a member that a forged packet made look dead for good notices, and rejoins without a restart.
func TestOutcast(t *testing.T) {
	inPool(t, func(p *pool) {
		b, stopB := p.serve(2, p.folder(firstAddress))
		defer stopB()
		c, stopC := p.serve(3, p.folder(firstAddress))
		defer stopC()
		a, stopA := p.serve(1, p.folder("10.0.0.2:7745"))
		defer stopA()
		mustReopen := p.watch(a)
		p.within(time.Minute, "all are reachable", func() bool { return reachable(a, b, c) })
		from, err := p.net.Host("10.0.0.9").ListenPacket(1)
		p.must(err)
		forged, begun := death(p, a), time.Now()
		for b.gossip.Load().Boots()[a.ID()] <= a.Store.Boot() { // small pools forget the dead soon, and let it in again
			for _, host := range []byte{1, 2, 3} {
				_, err := from.WriteTo(forged, &net.UDPAddr{IP: net.IPv4(10, 0, 0, host), Port: testPort})
				p.must(err)
			}
			time.Sleep(5 * time.Second)
			// Who happens to see it when asked puts it off by reachAgain, which can be so several times in a row.
			if time.Since(begun) > outcastEvery+10*reachAgain {
				t.Fatal("it goes on though nobody sees it")
			}
		}
		p.must(from.Close())
		if mustReopen() {
			t.Error("it asks to be reopened")
		}
		p.within(time.Minute, "all see each other again", func() bool { return reachable(a, b, c) })
	})
}

// TestMovedCoordinator: where the coordinator is now is known to those who start without gossip.
func TestMovedCoordinator(t *testing.T) {
	inPool(t, func(p *pool) {
		state := p.folder()
		a, stopA := p.serve(1, state)
		p.role = peer.Coordinator
		_, stopB := p.serve(2, p.folder(firstAddress))
		p.within(5*time.Minute, "the address is kept", func() bool {
			dir, err := os.OpenRoot(state)
			p.must(err)
			defer dir.Close()
			grid, err := LoadGrid(dir)
			p.must(err)
			return slices.Equal(grid.Coordinators, []string{"10.0.0.2:7745"})
		})
		stopB()
		stopA()
		if got := a.coordinators(); !slices.Contains(got, "10.0.0.2:7745") {
			t.Errorf("it asks at %v", got)
		}
	})
}

// TestAddressesOfALargePool: of a large pool those on the other side of a cut are kept, too, and nothing is written while nothing
// changes.
func TestAddressesOfALargePool(t *testing.T) {
	inPool(t, func(p *pool) {
		state := p.folder()
		n, err := p.open(1, state)
		p.must(err)
		defer func() { p.must(n.Close()) }()
		var pool []peer.Member
		for i := range 3 * MaxPeers {
			m := peer.Member{ID: jobs.AgentID{byte(i), 1}, Address: fmt.Sprintf("10.0.%d.1:1", i), Class: peer.Office}
			if i%64 == 0 {
				m.Class = peer.AlwaysOn
			}
			pool = append(pool, m)
		}
		kept := func() []string {
			all, err := LoadPeers(n.dir)
			p.must(err)
			return all
		}
		n.savePeers(slices.Clone(pool))
		before, err := os.Stat(filepath.Join(state, peersFile))
		p.must(err)
		all := kept()
		n.savePeers(slices.Clone(pool))
		after, err := os.Stat(filepath.Join(state, peersFile))
		p.must(err)
		if !os.SameFile(before, after) || len(all) != MaxPeers {
			t.Errorf("%d addresses are kept, and written again: %v", len(all), !os.SameFile(before, after))
		}
		for range 3 {
			n.savePeers(slices.Clone(pool[:MaxPeers+1])) // the others are behind a cut
		}
		beyond := 0
		for _, a := range kept() {
			if i := slices.IndexFunc(pool, func(m peer.Member) bool { return m.Address == a }); i > MaxPeers {
				beyond++
			}
		}
		if beyond < MaxPeers/4 || !strings.Contains(strings.Join(kept(), " "), pool[0].Address) {
			t.Errorf("of those beyond the cut %d are kept; all: %v", beyond, kept())
		}
	})
}
