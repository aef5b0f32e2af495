package ctl

import (
	"fmt"
	"slices"
	"strings"
)

// unitGroup is the units that are missing for the same reason.
type unitGroup struct {
	status, reason string
	first          []string // at most maxListed numbers
	units          int
}

func (g unitGroup) String() string {
	subject := "unit " + g.first[0]
	if g.units > 1 {
		subject = "units " + strings.Join(g.first, ", ")
	}
	if more := g.units - len(g.first); more > 0 {
		subject += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s %s: %s", subject, g.status, brief(g.reason))
}

// unitGroups keeps the first maxListed groups, and counts the units of the others.
type unitGroups struct {
	listed   []unitGroup
	unlisted int
}

func (all *unitGroups) add(unit uint64, status, reason string) {
	i := slices.IndexFunc(all.listed, func(g unitGroup) bool { return g.status == status && g.reason == reason })
	if i < 0 && len(all.listed) == maxListed {
		all.unlisted++
		return
	}
	if i < 0 {
		i, all.listed = len(all.listed), append(all.listed, unitGroup{status: status, reason: reason})
	}
	g := &all.listed[i]
	if g.units++; g.units <= maxListed {
		g.first = append(g.first, fmt.Sprint(unit))
	}
}

// showGroups prints one line for each group. index is where the user finds the unlisted units.
func showGroups(con *Console, all unitGroups, index string) {
	for _, g := range all.listed {
		con.say("%s", g)
	}
	if all.unlisted > 0 {
		con.say("and %d more: see %s", all.unlisted, index)
	}
}
