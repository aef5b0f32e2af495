package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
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
		if _, _, err := b.Store.Add(t.Context(), []records.WithChains{offer}, false); err != nil {
			t.Fatal(err)
		}
		a.Woke()
		p.within(time.Second, "it is answered", func() bool { return !a.Behind() })
		if !testenv.Must(a.Store.Query().Keeps(job)) {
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

// TestP5LongSearch: a peer does not take itself for the pool while it has addresses left to try. It tries all of them in the
// time for which its timer keeps it awake.
func TestP5LongSearch(t *testing.T) {
	inPool(t, func(p *pool) {
		var off []string
		for i := range MaxPeers {
			off = append(off, fmt.Sprintf("10.0.1.%d:%d", i+1, testPort))
		}
		a, stop := p.serve(1, p.folder(off...))
		defer stop()
		time.Sleep(20 * time.Second)
		if a.searched.Load() || reachable(a) {
			t.Error("it counts as alone already")
		}
		p.within(15*time.Second, "it is the pool", func() bool { return reachable(a) })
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

// TestStatementsAreRelayed gives one peer a cancel. The others have it within seconds, whenever their next round is.
func TestStatementsAreRelayed(t *testing.T) {
	inOffice(t, 1+relayFanout, [2]int{10, 0}, func(o *office) {
		operator := o.authority.Role(peer.Operator, "it")
		for range 5 {
			job, offer := o.pool.job()
			for _, n := range o.nodes {
				o.add(n, offer)
			}
			time.Sleep(2 * spreadEvery)
			o.add(o.nodes[0], signedBy(operator, record.TypeCancel, (&record.Cancel{Job: job}).Encode()))
			time.Sleep(2 * offerWithin)
			for i, n := range o.nodes {
				if cancelled, _, err := n.Store.Query().Over(job); err != nil || !cancelled {
					o.t.Errorf("peer %d lacks the cancel: %v", i, err)
				}
			}
		}
	})
}

func signedBy(id *identity.Identity, typ string, payload []byte) records.WithChains {
	return records.WithChains{Record: records.Record{Envelope: record.Sign(typ, payload, id.Key)}, Chains: [][][]byte{id.Chain}}
}

// add gives a node a record that it must accept.
func (p *pool) add(n *Node, offer records.WithChains) {
	p.t.Helper()
	if _, refused, err := n.Store.Add(p.t.Context(), []records.WithChains{offer}, false); err != nil || len(refused) > 0 {
		p.t.Fatal(refused, err)
	}
}

func TestPullUsesTheNodesThrottle(t *testing.T) {
	inOffice(t, 4, [2]int{11, 0}, func(o *office) {
		from, to := o.nodes[0], o.nodes[1]
		o.report(1, []byte("pack"), to, o.nodes[2])
		from.Throttle.Set(32<<10, 1<<40)
		o.must(from.Throttle.Take(o.t.Context(), 1<<20, 0))
		member, _ := from.Member(from.ID())
		conn, err := to.Dialer.Conn(member.Address, member.ID)
		o.must(err)
		began := time.Now()
		o.must(to.Store.Pull(o.t.Context(), conn, records.Scope{Shard: jobs.ShardID{Job: o.job}, Reports: true}))
		if took := time.Since(began); took < time.Second {
			t.Errorf("a report passed an exhausted limit in %s", took)
		}
	})
}
