package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// TestP5Behind: a peer that wakes is behind until another has answered, not until it has called one. It does not wait for ever.
func TestP5Behind(t *testing.T) {
	inPool(t, func(p *pool) {
		a, stopA := p.serve(1, p.folder())
		defer stopA()
		if a.Behind() {
			t.Error("it waits with nobody to ask")
		}
		b, stopB := p.serve(2, p.folder(firstAddress))
		defer stopB()
		p.within(time.Minute, "both have heard each other", func() bool { return reachable(a, b) && !a.Behind() && !b.Behind() })

		job, offer := p.job()
		if _, _, err := b.Store.Add(t.Context(), []records.Offer{offer}, false); err != nil {
			t.Fatal(err)
		}
		a.Woke()
		p.within(time.Second, "it is answered", func() bool { return !a.Behind() })
		if !a.Store.Keeps(job) {
			t.Error("it has not heard what it missed")
		}

		a.Dialer.Close() // gossip goes on, and every call fails
		a.Woke()
		time.Sleep(8 * time.Minute)
		if !a.Behind() {
			t.Error("calls that failed count as answers")
		}
		p.within(4*time.Minute, "it goes on without an answer", func() bool { return !a.Behind() && len(a.others()) > 0 })
	})
}

// TestP5LongSearch: a peer does not take itself for the pool while it has addresses left to try.
func TestP5LongSearch(t *testing.T) {
	inPool(t, func(p *pool) {
		var off []string
		for i := range MaxPeers {
			off = append(off, fmt.Sprintf("10.0.1.%d:%d", i+1, testPort))
		}
		a, stop := p.serve(1, p.folder(off...))
		defer stop()
		time.Sleep(2 * settleTime)
		if reachable(a) {
			t.Error("it counts as alone already")
		}
		p.within(2*time.Minute, "it is the pool", func() bool { return reachable(a) })
	})
}

func TestInformants(t *testing.T) {
	pc, server := peer.Member{Role: peer.Agent, Class: peer.Office}, peer.Member{Role: peer.Agent, Class: peer.AlwaysOn}
	coordinator := peer.Member{Role: peer.Coordinator}
	for name, c := range map[string]struct {
		others []peer.Member
		want   []byte // their places
	}{
		"few":                   {[]peer.Member{pc}, []byte{0}},
		"only PCs":              {[]peer.Member{pc, pc, pc, pc}, []byte{0, 1, 2}},
		"those who stayed on":   {[]peer.Member{pc, pc, pc, pc, server, server, coordinator}, []byte{0, 1, 2, 4, 6}},
		"they are asked anyway": {[]peer.Member{coordinator, server, pc, server}, []byte{0, 1, 2}},
	} {
		for i := range c.others {
			c.others[i].ID = jobs.AgentID{byte(i)}
		}
		var got []byte
		for _, m := range informants(c.others) {
			got = append(got, m.ID[0])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: it asks %v, expected %v", name, got, c.want)
		}
	}
}
