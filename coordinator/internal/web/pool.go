package web

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"slices"

	"idlegrid/agent/peer"
)

const (
	// groupOf is how many machines a group has at least that is shown by itself, and how many of those with an owner it
	// has if it has any: of fewer it could be told who is there.
	groupOf = 5
)

// poolView is the pool in groups.
type poolView struct {
	group    // of all
	Groups   []group
	Others   *group // the groups that are too small; nil: there are none
	Machines *machinesView
}

// group is some agents.
type group struct {
	Name                     string
	AlwaysOn, Office, Laptop int
	Agents, Offering, Cores  int
	Subnets                  int // that it is made of
}

func (g *group) add(o group) {
	g.AlwaysOn, g.Office, g.Laptop = g.AlwaysOn+o.AlwaysOn, g.Office+o.Office, g.Laptop+o.Laptop
	g.Agents, g.Offering, g.Cores, g.Subnets = g.Agents+o.Agents, g.Offering+o.Offering, g.Cores+o.Cores, g.Subnets+o.Subnets
}

func (g group) hasOwners() bool { return g.Agents > g.AlwaysOn }

// Few reports whether so few machines have an owner that the group's offer would show when they are away.
func (g group) Few() bool { return g.hasOwners() && g.Agents-g.AlwaysOn < groupOf }

// machineOf is a group of one.
func machineOf(m peer.Member) group {
	g := group{Agents: 1}
	switch m.Class {
	case peer.AlwaysOn:
		g.AlwaysOn = 1
	case peer.Office:
		g.Office = 1
	case peer.Laptop:
		g.Laptop = 1
	}
	if m.Cores > 0 {
		g.Offering, g.Cores = 1, m.Cores
	}
	return g
}

// subnetOf returns the first 24 bits of an IPv4 address, or 64 of an IPv6 address.
func subnetOf(address string) string {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return "unknown"
	}
	ip, bits := at.Addr().Unmap().WithZone(""), 24
	if !ip.Is4() {
		bits = 64
	}
	subnet, err := ip.Prefix(bits)
	if err != nil {
		return "unknown"
	}
	return subnet.String()
}

// groupsOf returns the agents by subnet, the largest group first, and those that are too small in one. If that one has few
// owners, it also takes the smallest subnet with owners. Otherwise the total minus the other groups would reveal its offer.
func groupsOf(members []peer.Member) (all group, groups []group, others *group) {
	bySubnet := map[string]*group{}
	for _, m := range members {
		if m.Role != peer.Agent {
			continue
		}
		name := subnetOf(m.Address)
		if bySubnet[name] == nil {
			bySubnet[name] = &group{Name: name, Subnets: 1}
		}
		bySubnet[name].add(machineOf(m))
	}
	for _, name := range slices.Sorted(maps.Keys(bySubnet)) {
		g := bySubnet[name]
		all.add(*g)
		if g.Agents >= groupOf && !g.Few() {
			groups = append(groups, *g)
			continue
		}
		if others == nil {
			others = &group{Name: "others"}
		}
		others.add(*g)
	}
	slices.SortStableFunc(groups, func(a, b group) int { return cmp.Compare(b.Agents, a.Agents) })
	for i, g := range slices.Backward(groups) {
		if others != nil && others.Few() && g.hasOwners() {
			others.add(g)
			return all, slices.Delete(groups, i, i+1), others
		}
	}
	return all, groups, others
}

func (p *Page) pool(query url.Values, l *login) *poolView {
	v, members := &poolView{}, p.o.Grid.Members()
	v.group, v.Groups, v.Others = groupsOf(members)
	if l.operator() {
		v.Machines = p.machines(members, query)
	}
	return v
}

// stateOf returns a word for what a member may be used for, as gridctl nodes --all does.
func stateOf(m peer.Member) string {
	switch {
	case m.Draining:
		return "draining"
	case !m.Reachable:
		return "unreachable"
	}
	return "on"
}
