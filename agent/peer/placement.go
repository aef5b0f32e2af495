package peer

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"net/netip"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// Rank returns at most n eligible members for key, the first choice first. It is weighted rendezvous
// hashing: each member scores -weight/ln(u) with u drawn from (key, ID), so that a member is chosen in
// proportion to its weight and its coming or going moves only what it held.
func Rank(key []byte, members []Member, n int) []Member { return membersOf(rank(key, members, n)) }

type scored struct {
	m     *Member
	score float64
}

func membersOf(list []scored) []Member {
	members := make([]Member, len(list))
	for i, s := range list {
		members[i] = *s.m
	}
	return members
}

func rank(key []byte, members []Member, n int) []scored {
	all := make([]scored, 0, len(members))
	text := append(make([]byte, len(jobs.AgentID{})), key...)
	for i := range members {
		if m := &members[i]; m.Eligible() {
			copy(text, m.ID[:])
			all = append(all, scored{m, score(text, m.Class)})
		}
	}
	before := func(a, b scored) int { // without cmp.Or, which would compare the IDs each time
		if c := cmp.Compare(b.score, a.score); c != 0 {
			return c
		}
		return a.m.ID.Compare(b.m.ID)
	}
	n = min(n, len(all))
	if n <= Copies { // the best few of many are found without sorting the rest
		for i := range n {
			best := i
			for j := range all[i:] {
				if before(all[i+j], all[best]) < 0 {
					best = i + j
				}
			}
			all[i], all[best] = all[best], all[i]
		}
	} else {
		slices.SortFunc(all, before)
	}
	return all[:n]
}

// score returns the rendezvous score of text, which is an agent's ID followed by the key.
func score(text []byte, class Class) float64 {
	h := sha256.Sum256(text)
	// 53 bits and a half: u lies strictly between 0 and 1, so its logarithm is finite and not zero.
	u := (float64(binary.BigEndian.Uint64(h[:])>>11) + 0.5) / (1 << 53)
	return -class.weight() / math.Log(u)
}

// Copies is how many agents keep a ledger, a pack, a program or an input, and CheckpointCopies a checkpoint.
const (
	Copies           = 3
	CheckpointCopies = 2
)

// Stewards returns the shard's stewards, the first choice first.
func Stewards(s jobs.ShardID, members []Member) []Member {
	return StewardCandidates(s, members, Copies)
}

// StewardCandidates returns at most n agents: the shard's stewards, and behind them those that would replace them.
func StewardCandidates(s jobs.ShardID, members []Member, n int) []Member {
	return Rank(binary.BigEndian.AppendUint32(s.Job[:], s.Shard), members, n)
}

// BlobCounts says how many blobs have which copies: as many as there should be; fewer, and one of them on an agent that
// can be reached; none on such an agent.
type BlobCounts struct{ Enough, Few, None uint64 }

// Holders returns the agents that should keep a pack, a program or an input: the first Copies of them, and behind
// those the next choices.
func Holders(d jobs.Digest, members []Member, n int) []Member {
	return place(d[:], members, Copies, n)
}

// PreferHolder returns ranked holders with an agent that has the blob already as the last of the first Copies, which saves a
// transfer. It changes nothing if the replicas would then be on a class that is off more often, or in fewer subnets.
func PreferHolder(ranked []Member, agent Member) []Member {
	const last = Copies - 1
	isAgent := func(m Member) bool { return m.ID == agent.ID }
	if len(ranked) <= last || !agent.Eligible() || slices.ContainsFunc(ranked[:Copies], isAgent) {
		return ranked
	}
	addsSubnet := func(m Member) bool {
		return !slices.ContainsFunc(ranked[:last], func(other Member) bool { return SameSubnet(m, other) })
	}
	if agent.Class.weight() < ranked[last].Class.weight() || addsSubnet(ranked[last]) && !addsSubnet(agent) {
		return ranked
	}
	return slices.Insert(slices.DeleteFunc(slices.Clone(ranked), isAgent), last, agent)
}

// CheckpointHolders returns the agents that should keep the checkpoints of a unit: the first CheckpointCopies of them,
// and behind those the next choices. They are the same for all parts of all of its checkpoints.
func CheckpointHolders(u jobs.UnitID, members []Member, n int) []Member {
	return place(binary.BigEndian.AppendUint64(u.Job[:], u.Unit), members, CheckpointCopies, n)
}

// subnetBonus multiplies the score of a member whose subnet has no replica yet. Such a member gets at most twice the share that its
// weight gives it, even if it is alone in its subnet, like a laptop on a VPN.
const subnetBonus = 2

// place ranks members with the holders of the copies in front. All copies but one go to always-on agents, as far as there are any.
func place(key []byte, members []Member, copies, n int) []Member {
	ranked := rank(key, members, len(members))
	var taken []netip.Prefix
	for i := range min(copies, n, len(ranked)) {
		rest := ranked[i:]
		best := pick(rest, i < copies-1, taken)
		chosen := rest[best]
		copy(rest[1:best+1], rest[:best])
		rest[0] = chosen
		taken = append(taken, subnet(chosen.m.Address))
	}
	return membersOf(ranked[:min(n, len(ranked))])
}

// pick returns the index of the ranked member that gets the next copy.
func pick(ranked []scored, prefersAlwaysOn bool, taken []netip.Prefix) int {
	isAlwaysOn := func(s scored) bool { return s.m.Class == AlwaysOn }
	onlyAlwaysOn := prefersAlwaysOn && slices.ContainsFunc(ranked, isAlwaysOn)
	isCandidate := func(s scored) bool { return !onlyAlwaysOn || isAlwaysOn(s) }
	best := slices.IndexFunc(ranked, isCandidate)
	for i := best; i < len(ranked) && ranked[i].score*subnetBonus >= ranked[best].score; i++ {
		if isCandidate(ranked[i]) && !slices.Contains(taken, subnet(ranked[i].m.Address)) {
			return i
		}
	}
	return best
}

// SameSubnet reports whether two members are near each other, as far as their addresses tell: 24 bits of IPv4 and
// 64 of IPv6 in common. All of loopback is one subnet.
func SameSubnet(a, b Member) bool { return subnet(a.Address) == subnet(b.Address) }

// subnet returns the prefix that SameSubnet compares, or the zero prefix for an invalid address.
func subnet(address string) netip.Prefix {
	host, err := netip.ParseAddrPort(address)
	if err != nil {
		return netip.Prefix{}
	}
	ip := host.Addr().Unmap().WithZone("")
	switch {
	case ip.IsLoopback():
		return netip.PrefixFrom(netip.IPv6Loopback(), 128)
	case ip.Is4():
		return netip.PrefixFrom(ip, 24).Masked()
	default:
		return netip.PrefixFrom(ip, 64).Masked()
	}
}

// Needed is how many distinct peers make a fact durable: two, or all where there are fewer.
func Needed(members []Member) int {
	return max(1, min(2, lists.Count(members, Member.Eligible)))
}
