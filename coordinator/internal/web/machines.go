package web

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"idlegrid/agent/peer"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// machinesAPage is how many machines an operator's list has.
const machinesAPage = 50

// machinesView is an operator's list of the enrolled machines. It does not say which of them offer cores.
type machinesView struct {
	Search   string
	Rows     []machineRow
	Faulty   int                // of all machines, whatever the search
	Unwoken  int                // those that do not answer wake packets, whatever the search
	Impaired int                // those with a fault among their problems, whatever the search
	Problem  string             // why the groups are missing
	Versions []why.VersionCount // of all machines, whatever the search
	Rollout  *gridv1.UpgradeStatus
	pager
}

// machineRow is a machine of the inventory. Empty texts are unknown.
type machineRow struct {
	ID, Short, Host, Class, Address, State string
	System, Software, Sandbox              string
	Groups                                 []string
	On                                     bool
	Gone                                   string   // see why.DescribeGone
	Faults                                 []string // descriptions; empty unless it is faulty
	Wake, WakeProblem                      string   // see why.WakeState and why.WakeProblem
	Problems                               []why.Problem
	Impaired                               bool // one of them is a fault
}

// machineRowOf describes a machine. member is nil if it is not in the pool.
func machineRowOf(m *gridv1.EnrolledMachine, member *peer.Member, groups []string) machineRow {
	id, entry, details := jobs.AgentID(m.GetId()), m.GetEntry(), m.GetEntry().GetDetails()
	row := machineRow{
		ID: id.String(), Short: id.Short(), Host: details.GetHost(), Class: peer.Class(m.GetClass()).String(), Address: entry.GetAddress(), State: "off",
		System: details.GetPlatform(), Software: details.GetVersion(), Sandbox: why.SandboxState(m), Groups: groups,
		Wake: why.WakeState(m), WakeProblem: why.WakeProblem(m), Problems: why.Problems(m),
	}
	row.Impaired = why.IsImpaired(row.Problems)
	if member != nil {
		row.On, row.Address, row.State = true, member.Address, stateOf(*member)
	}
	if why.IsDrained(m) && row.On {
		row.State = "drained"
	} else if why.IsDrained(m) {
		row.State = "off, drained"
	}
	if why.IsGone(m) {
		row.State, row.Gone = row.State+", "+why.GoneState(m), why.DescribeGone(m.GetId(), row.Host, m)
	}
	if why.IsFaulty(m) {
		for _, f := range entry.GetFaults() {
			row.Faults = append(row.Faults, why.DescribeFault(m, f))
		}
	}
	return row
}

// matches reports whether a search, in lower case, finds the machine. Classes, groups and states must match as a whole. The
// states "on" and "off" are not searched for in texts, because many host names contain them.
func (r *machineRow) matches(search string) bool {
	words := slices.Concat(r.Groups, strings.Split(r.State, ", "), []string{r.Class, "sandbox " + r.Sandbox, "wake " + r.Wake})
	if len(r.Faults) > 0 {
		words = append(words, "faulty")
	}
	if r.Impaired {
		words = append(words, "impaired")
	}
	for _, p := range r.Problems {
		words = append(words, p.Code)
	}
	return strings.HasPrefix(r.ID, search) ||
		slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, search) }) ||
		search != "on" && search != "off" && slices.ContainsFunc([]string{r.Host, r.Address, r.System, r.Software}, func(text string) bool { return strings.Contains(strings.ToLower(text), search) })
}

// machines lists the faulty machines first, and otherwise by host name. Only operators may see the result.
func (p *Page) machines(members []peer.Member, query url.Values) *machinesView {
	v := &machinesView{pager: pager{Noun: "machine"}, Search: program.Brief(strings.TrimSpace(query.Get("q")), maxSearch)}
	groups, err := p.o.Grid.Groups()
	if err != nil {
		v.Problem = err.Error()
	}
	online := map[jobs.AgentID]*peer.Member{}
	for i, m := range members {
		online[m.ID] = &members[i]
	}
	machines := p.o.Grid.Machines()
	v.Versions = slices.DeleteFunc(why.CountVersions(machines), func(c why.VersionCount) bool { return c.Machines == 0 })
	v.Rollout = p.o.Grid.Rollout()
	var found []machineRow
	for _, m := range machines {
		id := jobs.AgentID(m.GetId())
		row := machineRowOf(m, online[id], groups[id])
		if len(row.Faults) > 0 {
			v.Faulty++
		}
		if row.Impaired {
			v.Impaired++
		}
		if why.IgnoresWakes(m) {
			v.Unwoken++
		}
		if row.matches(strings.ToLower(v.Search)) {
			found = append(found, row)
		}
	}
	slices.SortFunc(found, func(a, b machineRow) int {
		return cmp.Or(cmp.Compare(min(len(b.Faults), 1), min(len(a.Faults), 1)), cmp.Compare(a.Host, b.Host), cmp.Compare(a.ID, b.ID))
	})
	from, to := v.page(len(found), machinesAPage, query, "/pool", map[string]string{"q": v.Search})
	v.Rows = found[from:to]
	return v
}
