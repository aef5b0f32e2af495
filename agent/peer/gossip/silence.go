package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
)

const (
	// A probe sends so many pings. With the third it also dials the member, because a firewall may block only UDP.
	probePings   = 5
	dialAtPing   = 2
	pingInterval = time.Second
	// Excluded members are probed again after a pause that doubles between these bounds.
	minReprobe = 5 * time.Second
	maxReprobe = time.Minute
)

// silence tracks the members that were probed and have sent nothing since. The zero value has none.
type silence struct {
	mu       sync.Mutex
	excluded map[string]bool // by address; false if the member is only unanswered so far
}

// await starts to wait for an answer from each member.
func (s *silence) await(members []peer.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.excluded == nil {
		s.excluded = map[string]bool{}
	}
	for _, m := range members {
		if _, awaited := s.excluded[m.Address]; !awaited {
			s.excluded[m.Address] = false
		}
	}
}

// end forgets an address, and reports whether it was excluded.
func (s *silence) end(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.excluded[address]
	delete(s.excluded, address)
	return was
}

// exclude marks the members that have still not answered.
func (s *silence) exclude(members []peer.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range members {
		if _, awaited := s.excluded[m.Address]; awaited {
			s.excluded[m.Address] = true
		}
	}
}

// filter keeps the members for which keep returns true. It modifies the list.
func (s *silence) filter(members []peer.Member, keep func(awaited, excluded bool) bool) []peer.Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(members, func(m peer.Member) bool {
		excluded, awaited := s.excluded[m.Address]
		return !keep(awaited, excluded)
	})
}

// Probe returns those of the members that send nothing for five seconds although they are pinged and dialled. It returns sooner once
// enough accepts the members that are still silent. It returns nil if ctx ends.
func (g *Gossip) Probe(ctx context.Context, members []peer.Member, enough func(silent []peer.Member) bool) (silent []peer.Member) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g.silence.await(members)
	silent = slices.Clone(members)
	for ping := 0; ping < probePings && !enough(silent); ping++ {
		for _, m := range silent {
			go g.ping(m) // It ends within a second, like memberlist's own goroutines. Close must not wait that long.
			if ping == dialAtPing {
				g.start(func() { g.dial(ctx, m) })
			}
		}
		if !await.Sleep(ctx, pingInterval) {
			return nil
		}
		silent = g.silence.filter(silent, func(awaited, _ bool) bool { return awaited })
	}
	return silent
}

// ping may time out before the reply arrives. receivedFrom then ends the silence.
func (g *Gossip) ping(m peer.Member) {
	if g.Ping(m.Address) == nil {
		g.endSilence(m.Address)
	}
}

func (g *Gossip) dial(ctx context.Context, m peer.Member) {
	if conn, err := g.opts.Dial(ctx, m.Address, m.ID); err == nil {
		g.endSilence(m.Address)
		_ = conn.Close() // Nothing was sent.
	}
}

// Exclude removes members that Probe has found silent from Members, until they send a packet or answer another probe. Other peers are
// not notified, so a peer with a bad link cannot remove members from their lists.
func (g *Gossip) Exclude(silent []peer.Member) {
	g.silence.exclude(silent)
	await.Wake(g.changed)
	await.Wake(g.excluded)
}

func (g *Gossip) endSilence(address string) {
	if g.silence.end(address) {
		await.Wake(g.changed)
	}
}

func (g *Gossip) receivedFrom(from net.Addr) {
	if a, err := netip.ParseAddrPort(from.String()); err == nil {
		g.endSilence(netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port()).String())
	}
}

// reprobeExcluded probes the excluded members until each has answered, or memberlist has dropped it.
func (g *Gossip) reprobeExcluded() {
	var pause time.Duration
	var due <-chan time.Time
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.excluded:
			pause = 0
		case <-due:
			excluded := g.silence.filter(g.roster.members(g.opts.now()), func(_, excluded bool) bool { return excluded })
			if len(g.Probe(g.ctx, excluded, func(silent []peer.Member) bool { return len(silent) == 0 })) == 0 {
				continue
			}
		}
		pause = backoff.Doubling{First: minReprobe, Max: maxReprobe}.Next(pause)
		due = time.After(pause)
	}
}
