package node

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/lists"
)

const (
	// rejoinEvery is how often a peer that sees nobody tries the addresses that it knows.
	rejoinEvery = 10 * time.Second
	// maxGreeted is in how large a pool a peer that comes calls on each of the others.
	maxGreeted = 20
)

// knownPeers lists addresses to join by: those that it was told, the coordinator's and those seen last.
func (n *Node) knownPeers() ([]string, error) {
	peers, err := n.loadPeers()
	if err != nil {
		return nil, err
	}
	known := slices.Clone(n.o.Join)
	for _, p := range slices.Concat(n.grid.Load().Coordinators, peers) {
		if !slices.Contains(known, p) {
			known = append(known, p)
		}
	}
	return known, nil
}

// keepJoined joins the pool and keeps the addresses of those that it sees. Once a minute it tries one that it
// does not see, and those of a coordinator that it does not: two parts of the pool that were cut off for so long
// that each forgot the other find each other again in no other way, and so does a coordinator that was off and has
// lost its disk. It also tries one whose voucher it cannot tell: the first who is certified by a new issuing key knows
// nobody but the coordinator else, until one of the others happens to call.
func (n *Node) keepJoined(ctx context.Context) {
	var again, nextProbe time.Time // the earliest times for the next join and the next probeLockout
	every(ctx, func() time.Duration {
		others := n.others()
		unseen := n.unseen(others)
		switch {
		case len(others) > 0:
			n.join(ctx, n.missed(others, unseen))
		case !time.Now().Before(again):
			n.join(ctx, n.coordinatorFirst(unseen))
			again = time.Now().Add(backoff.Jitter(rejoinEvery))
		}
		n.searched.Store(true)
		if stranger := n.gossip.Load().Stranger(); stranger != "" {
			n.join(ctx, []string{stranger})
		}
		if others = n.others(); len(others) == 0 {
			if !time.Now().Before(nextProbe) {
				n.probeLockout(ctx)
				nextProbe = time.Now().Add(lockoutEvery)
			}
			return time.Second
		}
		n.keyRefused.Store(false)
		n.learnCoordinator(others)
		n.savePeers(others)
		return backoff.Jitter(time.Minute)
	})
	n.savePeers(n.others())
}

// coordinatorFirst moves one of the coordinator's addresses to the front. A join ends when a few have answered, and PCs that
// start together would else make a pool of their own for a minute, in which nobody knows what was cancelled over night.
func (n *Node) coordinatorFirst(addresses []string) []string {
	for _, a := range n.grid.Load().Coordinators {
		if i := slices.Index(addresses, a); i >= 0 {
			addresses[0], addresses[i] = addresses[i], addresses[0]
			break
		}
	}
	return addresses
}

// greet tells each of the others that this peer is here, where they are few. Now and then gossip leaves somebody out, who
// refuses the newcomer's receipts until memberlist compares all that is known, up to a minute later.
func (n *Node) greet(ctx context.Context, others []peer.Member) {
	if len(others) > maxGreeted {
		return
	}
	await.Each(len(others), maxGreeted, func(i int) { n.join(ctx, []string{others[i].Address}) })
}

// rejoin joins by a few of those who were here before this machine slept: from them it hears that it counts as dead,
// and they hear that it does not, instead of when gossip gets round.
func (n *Node) rejoin(ctx context.Context) {
	others := n.others()
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	addresses := lists.Map(others[:min(len(others), askFirst)], func(m peer.Member) string { return m.Address })
	unseen := n.coordinatorFirst(n.unseen(others))
	n.join(ctx, append(addresses, unseen[:min(len(unseen), askFirst)]...))
	n.greet(ctx, n.others())
}

// missed picks from the known addresses at which no member is what to try in a pool that goes on without them.
func (n *Node) missed(others []peer.Member, unseen []string) []string {
	missed := unseen[:min(len(unseen), 1)]
	if slices.ContainsFunc(others, func(m peer.Member) bool { return m.Role == peer.Coordinator }) {
		return missed
	}
	for _, a := range unseen[len(missed):] {
		if slices.Contains(n.grid.Load().Coordinators, a) {
			missed = append(missed, a)
		}
	}
	return missed
}

// unseen returns the known addresses at which no member is, in random order.
func (n *Node) unseen(others []peer.Member) []string {
	known, err := n.knownPeers()
	if err != nil {
		n.log.Warn("cannot read the addresses of peers", "err", err)
	}
	_, coordinatorSeen := n.Coordinator()
	known = slices.DeleteFunc(known, func(a string) bool {
		if coordinatorSeen && isName(a) && slices.Contains(n.grid.Load().Coordinators, a) {
			return true
		}
		return a == n.Address() || slices.ContainsFunc(others, func(m peer.Member) bool { return m.Address == a })
	})
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	return known
}

// join tries addresses. Where the pool is not seen at all that it fails is worth a word; of PCs that are off it is not.
func (n *Node) join(ctx context.Context, addresses []string) {
	if _, err := n.gossip.Load().Join(ctx, addresses); err != nil && ctx.Err() == nil {
		level := slog.LevelDebug
		if len(n.others()) == 0 {
			level = slog.LevelInfo
		}
		n.log.Log(ctx, level, "cannot join by an address yet", "addresses", len(addresses), "err", err)
	}
}

// savePeers keeps addresses of those who are here, and of those who were: a PC that starts alone in the evening finds
// tomorrow those who are off now, and two parts of a large pool each other after a cut. Those kept before go first, so that
// nothing is written while nothing changes, but for always-on ones.
func (n *Node) savePeers(others []peer.Member) {
	if n.Disk() != nil {
		return // later
	}
	kept, err := n.loadPeers()
	if err == nil {
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		rank := func(m peer.Member) int {
			rank := 0
			if m.Class != peer.AlwaysOn {
				rank += 2
			}
			if !slices.Contains(kept, m.Address) {
				rank++
			}
			return rank
		}
		slices.SortStableFunc(others, func(a, b peer.Member) int { return cmp.Compare(rank(a), rank(b)) })
		here := lists.Map(others, func(m peer.Member) string { return m.Address })
		gone := slices.DeleteFunc(slices.Clone(kept), func(a string) bool { return a == n.Address() || slices.Contains(here, a) })
		first := min(len(here), max(MaxPeers/2, MaxPeers-len(gone)))
		addresses := slices.Concat(here[:first], gone)
		addresses = addresses[:min(len(addresses), MaxPeers)]
		if !sameSet(kept, addresses) {
			err = n.disk.Do(func() error { return SavePeers(n.dir, addresses) })
		}
	}
	if err != nil {
		n.log.Warn("cannot save peer addresses", "err", err)
	}
}

// sameSet spares the disk a write when only the order changed.
func sameSet(a, b []string) bool {
	a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
	return slices.Equal(a, b)
}

// others returns the members without this peer.
func (n *Node) others() []peer.Member {
	return slices.DeleteFunc(n.Members(), func(m peer.Member) bool { return m.ID == n.ID() })
}
