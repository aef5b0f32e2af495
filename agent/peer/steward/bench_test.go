package steward

import (
	"encoding/binary"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// BenchmarkLook is a steward's look at 10,000 shards that it lends in the largest pool, every few seconds: where nothing has
// changed since the last, and where somebody has come or gone.
func BenchmarkLook(b *testing.B) {
	var pool []peer.Member
	for n := range uint16(500) {
		m := peer.Member{Role: peer.Agent, Class: peer.Office, Reachable: true}
		binary.BigEndian.PutUint16(m.ID[:], n+1)
		pool = append(pool, m)
	}
	fixture := newBench(b)
	for range 10_000 {
		fixture.job(false, 1, 1)
	}
	for name, changes := range map[string]bool{"same": false, "changed": true} {
		b.Run(name, func(b *testing.B) {
			members := pool
			s := New(Options{
				Store: fixture.store, Self: pool[0].ID, Members: func() []peer.Member { return members }, Behind: fixture.o.Behind, Log: fixture.o.Log,
			})
			defer s.Close()
			now := time.Now()
			for _, job := range fixture.store.RunnableJobs() {
				l := newLender(job.Manifest, 0, now, s.o.Lease.TTL)
				l.lastExchange = now
				s.shards[jobs.ShardID{Job: job.ID}] = l
			}
			s.look(now, func() {})
			for n := 0; b.Loop(); n++ {
				if changes {
					members = pool[:len(pool)-1-n%2]
				}
				s.look(now, func() {})
			}
		})
	}
}

// BenchmarkExchange measures one exchange of a lender whose 500 agents each have a result and a lease. At the end of a job, each
// request also searches the leases for late ones.
func BenchmarkExchange(b *testing.B) {
	const agents = 500
	for name, c := range map[string]struct {
		units uint64
		slots uint32
	}{"heartbeat": {4 * agents, 0}, "request at the end of a job": {2 * agents, 1}} {
		b.Run(name, func(b *testing.B) {
			t := newTable(b, c.units, 1)
			asks := make([]Ask, agents)
			for n := range asks {
				t.done(n, uint64(n))
			}
			for n := range asks {
				asks[n] = Ask{Agent: agent(n), Slots: 1, CopySlots: 1, UnitTime: time.Minute, Others: others(agents)}
				asks[n].Held, _ = t.send(asks[n])
				asks[n].Slots = c.slots
			}
			t.after(2 * DefaultPeriod)
			for n := 0; b.Loop(); n++ {
				t.send(asks[n%agents])
			}
		})
	}
}
